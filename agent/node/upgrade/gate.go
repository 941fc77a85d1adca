// Package upgrade decides what a cluster may write while its servers run different releases, or may go back to an
// earlier one (DESIGN.md). It works with the format levels of package catalog/level.
//
// The stored level is that of the newest entry in the log. No earlier release can run on that data, so all up to it may
// be written. Only a final wire.Levels raises it. Each server has the level of its release, too. The leader learns that
// level from Raft's messages, and records it in the log.
package upgrade

import (
	"cmp"
	"slices"

	"concord/agent/wire"
	"concord/catalog/level"
)

// Config describes the server of a Gate.
type Config struct {
	ID string
	// Level is that of its release.
	Level uint8
}

// Gate is one server's knowledge of the levels. Its decisions follow only from entries of the log.
type Gate struct {
	cfg     Config
	servers []string // the Raft configuration

	stored   uint8
	recorded wire.Levels
	// proposed is the last record of this server's term as the leader. It is in the log before all that it permits, so
	// it counts at once.
	proposed *wire.Levels
	written  uint8 // the level of that term's final record

	heard map[string]uint8
	dirty bool // Record may have something new
}

// New returns the gate of a server whose state is empty.
func New(cfg Config) *Gate {
	return &Gate{cfg: cfg, stored: level.Oldest, heard: map[string]uint8{}}
}

// OnApplied takes the state's greatest number of a command, and its last record.
func (g *Gate) OnApplied(newest uint8, recorded *wire.Levels) {
	if newest > g.stored {
		g.stored, g.dirty = level.OfCommand(newest), true
	}
	if same(recorded, &g.recorded) {
		return
	}
	if g.recorded, g.dirty = *recorded, true; g.proposed == nil {
		clear(g.heard) // a follower seldom hears other followers, so the leader knows better
	}
}

// OnServers takes the IDs in the Raft configuration.
func (g *Gate) OnServers(ids []string) {
	g.servers, g.dirty = ids, true
	for id := range g.heard {
		if !slices.Contains(ids, id) {
			delete(g.heard, id)
		}
	}
}

// OnHeard takes the level that a Raft message of another server shows.
func (g *Gate) OnHeard(id string, has uint8) {
	if g.heard[id] != has {
		g.heard[id], g.dirty = has, true
	}
}

// OnProposed takes a record that this server has put into the log as the leader.
func (g *Gate) OnProposed(record wire.Levels) {
	if g.proposed, g.dirty = &record, false; record.Final {
		g.written = max(g.written, record.Allowed)
	}
}

// OnStepDown forgets what was proposed, because it may never be committed.
func (g *Gate) OnStepDown() { g.proposed, g.written, g.dirty = nil, 0, true }

func same(a, b *wire.Levels) bool {
	return a.Allowed == b.Allowed && slices.Equal(a.Servers, b.Servers)
}

func (g *Gate) record() *wire.Levels { return cmp.Or(g.proposed, &g.recorded) }

// Stored is the level that a server needs for the log.
func (g *Gate) Stored() uint8 { return max(g.stored, g.written) }

// Committed is Stored for the applied part of the log.
func (g *Gate) Committed() uint8 { return g.stored }

// Record returns what the leader has to put into the log now, if anything. Its state must be up to date.
func (g *Gate) Record() (record wire.Levels, due bool) {
	if !g.dirty {
		return record, false
	}
	record.Allowed = g.Allowed()
	for _, id := range g.servers {
		if has := g.LevelOf(id); has > g.Stored() {
			record.Servers = append(record.Servers, wire.ServerLevel{ID: id, Level: has})
		}
	}
	g.dirty = !same(&record, g.record())
	return record, g.dirty
}

// IsNew tells whether no release has left a level in the cluster, as far as this server knows.
func (g *Gate) IsNew() bool { return g.record().Allowed == 0 }

// Allowed is the level to roll back to. A leader of concord.7 may have recorded a level above that of the stored data.
func (g *Gate) Allowed() uint8 { return max(g.record().Allowed, g.Stored()) }

// LevelOf is the latest news of a server's level; 0: there is none. It may refuse a request, but permits none.
func (g *Gate) LevelOf(id string) uint8 {
	if id == g.cfg.ID {
		return g.cfg.Level
	}
	if has, ok := g.heard[id]; ok {
		return has
	}
	return levelIn(g.record(), id)
}

func levelIn(record *wire.Levels, id string) uint8 {
	for _, s := range record.Servers {
		if s.ID == id {
			return s.Level
		}
	}
	return 0
}

// Lacking returns a server that is not recorded to have a level, or "". An unknown one counts as the oldest.
func (g *Gate) Lacking(needs uint8) string {
	if needs <= g.Stored() {
		return ""
	}
	for _, id := range g.servers {
		if levelIn(g.record(), id) < needs {
			return id
		}
	}
	return ""
}

// Permits tells whether the log may get an entry that needs a level.
func (g *Gate) Permits(needs uint8) bool { return needs <= g.Stored() }
