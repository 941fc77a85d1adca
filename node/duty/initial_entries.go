package duty

import (
	"concord/catalog"
	"concord/wire"
)

// initialEntries writes the config entries of config_entries.bootstrap that do not exist yet.
type initialEntries struct {
	base
	next int // the entry that is written next
}

func (c *initialEntries) Lead(l Leadership) {
	if c.at, c.next = never, 0; len(c.cfg.ConfigEntries) > 0 && !c.cfg.ReplicatesEntries {
		c.at = l.Now()
	}
}

// Tick writes one entry at a time, because later entries may depend on earlier ones.
func (c *initialEntries) Tick(l Leadership) {
	c.at = never
	if c.next == len(c.cfg.ConfigEntries) {
		return
	}
	e := c.cfg.ConfigEntries[c.next]
	l.Propose(&catalog.WriteConfigEntry{Entry: e, CAS: true}, l.still(func(l Leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			c.at = l.Now() + RetryDelay
			return
		}
		if resp.Result.Err != "" {
			l.Log(Error, "server", "failed to write a config entry from config_entries.bootstrap",
				"kind", e.Kind, "name", e.Name, "error", resp.Result.Err)
		}
		c.next++
		c.at = l.Now()
	}))
}
