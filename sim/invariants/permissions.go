package invariants

import (
	"cmp"
	"fmt"
	"slices"

	"concord/catalog"
)

// Permissions: a client reads and writes a key exactly while its token allows it. What was written while it was not
// allowed to read is never shown to it, whatever it asked for before or asks for after.
type Permissions struct {
	Policy string // ID of the policy that the token has
	Key    string
	Token  string // catalog.Fingerprint of its secret

	changes []change // by index
	known   uint64   // the last change that a client knows of
}

// change is a new state of the policy and the key, from an index on.
type change struct {
	index   uint64
	policy  bool // the change is of the policy
	allowed bool
	version uint64 // ModifyIndex of the key, 0: there is none
}

// Applied tells the outcome of a command that a client sent. Each entry may come several times.
func (p *Permissions) Applied(index uint64, g *catalog.Guarded, r *catalog.Result) error {
	at, known := slices.BinarySearchFunc(p.changes, index, func(c change, i uint64) int { return cmp.Compare(c.index, i) })
	switch c := g.Command.(type) {
	case *catalog.WritePolicy:
		if !known && r.OK && c.Policy.ID == p.Policy {
			p.changes = slices.Insert(p.changes, at, change{index: index, policy: true, allowed: c.Policy.Description == Open})
		}
	case *catalog.KVWrite:
		if c.Key == p.Key {
			return p.written(index, at, known, g, r)
		}
	case *catalog.TxnWrite:
		if kv := c.Ops[0].KV; kv != nil && kv.Key == p.Key {
			return p.written(index, at, known, g, r)
		}
	}
	return nil
}

// written checks a write of the key. Its place is among the changes.
func (p *Permissions) written(index uint64, place int, known bool, g *catalog.Guarded, r *catalog.Result) error {
	if r.Err == catalog.ErrNoToken.Error() {
		return nil
	}
	ok := r.OK
	if before := p.state(place); g.Client.Token == p.Token && ok != before.allowed {
		return fmt.Errorf("a write of %s took effect at index %d: %v; the token allows it: %v", p.Key, index, ok,
			before.allowed)
	}
	if !known && ok {
		p.changes = slices.Insert(p.changes, place, change{index: index, version: index})
	}
	return nil
}

// Open and Closed are the descriptions of the policy while it allows to use the key, and while it does not.
const (
	Open   = "open"
	Closed = "closed"
)

// state is how things are behind so many changes. Without any policy, nothing is forbidden.
func (p *Permissions) state(changes int) change {
	now := change{allowed: true}
	for _, c := range p.changes[:changes] {
		if now.index = c.index; c.policy {
			now.allowed = c.allowed
		} else {
			now.version = c.version
		}
	}
	return now
}

// Acknowledged tells that a client knows of everything up to an index.
func (p *Permissions) Acknowledged(index uint64) { p.known = max(p.known, index) }

// Known is the greatest index that a client knows of. No later read is older.
func (p *Permissions) Known() uint64 { return p.known }

// Read tells what the client was shown: the key, nil if there is none, or that it may not read it. In a list, a key
// that is not there cannot be refused. The answer is not older than an index.
func (p *Permissions) Read(since uint64, e *catalog.DirEntry, denied, list bool) error {
	version := uint64(0)
	if e != nil {
		version, denied = e.ModifyIndex, false // an answer that has the key shows it, even if it claims to be filtered
	}
	for i := range len(p.changes) + 1 {
		s := p.state(i)
		if i < len(p.changes) && p.changes[i].index <= since {
			continue // that was before
		}
		if denied && !s.allowed || !denied && s.version == version && (s.allowed || list && e == nil) {
			return nil
		}
	}
	if denied {
		return fmt.Errorf("the token was refused at %s, although it may read it since index %d", p.Key, since)
	}
	return fmt.Errorf("the token was shown version %d of %s since index %d, but then it might not read that: %+v",
		version, p.Key,
		since, p.changes[max(0, len(p.changes)-5):])
}
