package node

import (
	"time"

	"concord/catalog"
	"concord/wire"
)

// configStart makes a new leader write the configuration entries of its configuration that are not there yet.
type configStart struct {
	timer // never: they are there, or this server does not lead
	s     *server
	next  int // the entry that is written next
}

// configRetry is how soon a leader tries again to write an entry.
const configRetry = time.Second

func newConfigStart(s *server) *configStart { return &configStart{timer: timer{never}, s: s} }

func (c *configStart) lead(leadership) {
	*c = *newConfigStart(c.s)
	if cfg := &c.s.n.cfg; len(cfg.ConfigEntries) > 0 && !cfg.copiesEntries() {
		c.at = c.s.n.now
	}
}

func (c *configStart) follow() { c.at = never }

// tick writes one entry after another, since the later ones may need the earlier ones.
func (c *configStart) tick(l leadership) {
	c.at = never
	if c.next == len(l.n.cfg.ConfigEntries) {
		return
	}
	e := l.n.cfg.ConfigEntries[c.next]
	l.propose(&catalog.WriteConfigEntry{Entry: e, CAS: true}, l.still(func(l leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			c.at = l.n.now + configRetry
			return
		}
		if resp.Result.Err != "" {
			l.n.log(Error, "server", "failed to write a config entry from config_entries.bootstrap",
				"kind", e.Kind, "name", e.Name,
				"error", resp.Result.Err)
		}
		c.next++
		c.at = l.n.now
	}))
}
