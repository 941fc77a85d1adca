package duty

import (
	"slices"

	"concord/agent/wire"
	"concord/catalog"
)

// initialEntries writes the config entries of config_entries.bootstrap that do not exist yet.
type initialEntries struct {
	base
	left []catalog.ConfigEntry // in their order
	// held need the end of an upgrade. That may be weeks away, so they come after all others.
	held []catalog.ConfigEntry
}

func (c *initialEntries) Lead(l Leadership) {
	if c.at, c.left, c.held = never, nil, nil; len(c.cfg.ConfigEntries) > 0 && !c.cfg.ReplicatesEntries {
		c.at, c.left = l.Now(), c.cfg.ConfigEntries
	}
}

// Tick writes one entry at a time, because later entries may depend on earlier ones.
func (c *initialEntries) Tick(l Leadership) {
	c.at = never
	queue, wasHeld := &c.left, len(c.left) == 0
	if wasHeld {
		queue = &c.held
	}
	if len(*queue) == 0 {
		return
	}
	e := (*queue)[0]
	*queue = (*queue)[1:]
	l.Propose(&catalog.WriteConfigEntry{Entry: e, CAS: true}, l.still(func(l Leadership, resp *wire.Response) {
		switch c.at = l.Now(); {
		case resp.Reason == wire.ReasonNeedsUpgrade && !wasHeld:
			l.Log(Warn, "server", "a config entry from config_entries.bootstrap waits for the end of the upgrade",
				"kind", e.Kind, "name", e.Name, "error", resp.Err)
			c.held = append(c.held, e)
		case resp.Code != wire.OK:
			c.at, *queue = l.Now()+RetryDelay, slices.Concat([]catalog.ConfigEntry{e}, *queue)
		case resp.Result.Err != "":
			l.Log(Error, "server", "failed to write a config entry from config_entries.bootstrap",
				"kind", e.Kind, "name", e.Name, "error", resp.Result.Err)
		}
	}))
}
