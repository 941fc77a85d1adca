package local

import (
	"maps"
	"time"
)

// Meta is the metadata of this node.
func (l *State) Meta() map[string]string { return l.cfg.Meta }

// SetMeta changes the metadata of this node, here and in the catalog.
func (l *State) SetMeta(now time.Duration, meta map[string]string) {
	l.now = now
	if !maps.Equal(l.cfg.Meta, meta) {
		l.cfg.Meta, l.sync.nodeInSync = meta, false
	}
	l.settle()
}
