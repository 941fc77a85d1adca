package duty

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/internal/prng"
)

// InitialACLs writes the policies and tokens that every cluster with ACLs has.
type InitialACLs struct {
	base
	rng    *prng.Rand
	newLog func() bool
	// unrecorded is set while the initial management token may have been deleted, and that is not recorded yet.
	unrecorded bool
}

// Lead does not wait for a tick. An unauthenticated client whose request has waited for a leader could otherwise
// bootstrap the ACLs first.
func (a *InitialACLs) Lead(l Leadership) {
	if a.cfg.ACLs {
		a.Tick(l)
	}
}

func (a *InitialACLs) Tick(l Leadership) {
	a.at = never
	if a.unrecorded {
		a.unrecorded = false
		a.changed(a.fingerprint())
	}
	start := a.command()
	switch {
	case !start.Closed:
		a.propose(l, start, func(Leadership) {})
	// A new cluster has deleted nothing. In a closed one the token is the servers' own, and nobody can configure another.
	case a.newLog() || a.cfg.Closed:
		a.create(l)
	default:
		a.propose(l, start, a.createOnce)
	}
}

// propose calls then after a success. After a failure, the duty starts over.
func (a *InitialACLs) propose(l Leadership, start *catalog.StartACL, then func(Leadership)) {
	l.Propose(start, l.still(func(l Leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			a.at = l.Now() + RetryDelay
			return
		}
		then(l)
	}))
}

// createOnce creates the initial management token, unless the cluster has had it: an operator may have deleted it.
func (a *InitialACLs) createOnce(l Leadership) {
	l.Read(&catalog.InitialTokensQuery{}, func(l Leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			a.at = l.Now() + RetryDelay
		} else if !slices.Contains(resp.Answer.Value.([]string), a.fingerprint()) {
			a.create(l)
		}
	})
}

func (a *InitialACLs) create(l Leadership) { a.propose(l, a.creating(), func(Leadership) {}) }

// creating is the command with the initial management token.
func (a *InitialACLs) creating() *catalog.StartACL {
	start := a.command()
	start.Tokens = append(start.Tokens, catalog.Token{AccessorID: newUUID(a.rng), SecretID: a.cfg.InitialManagement,
		CreateTime: a.s.Wall(), Description: catalog.InitialDescription,
		Grants: catalog.Grants{Policies: []catalog.Link{{ID: acl.ManagementID}}}})
	return start
}

// recording is the command that records the initial management token. The accessor ID is taken, so it creates none.
func (a *InitialACLs) recording() *catalog.StartACL {
	start := a.command()
	start.Tokens = append(start.Tokens, catalog.Token{AccessorID: catalog.AnonymousID,
		SecretID: a.cfg.InitialManagement})
	return start
}

// Closing returns the command that only closes the ACL bootstrap, or nil if there is no initial management token.
func (a *InitialACLs) Closing() *catalog.StartACL {
	if !a.hasToken() {
		return nil
	}
	return &catalog.StartACL{Closed: true}
}

// AfterRestore finds the command that starts the ACLs in the state that a restore is about to bring. read answers a
// query from the present state, and does not go on after a failure.
//
// Archives do not record which tokens were initial ones, so only the present state can tell that an operator has
// deleted this one.
func (a *InitialACLs) AfterRestore(read func(catalog.Query, func(*wire.Response)), then func(*catalog.StartACL)) {
	switch {
	case !a.hasToken():
		then(a.command())
		return
	case a.cfg.Closed:
		then(a.creating())
		return
	}
	// In this order, a token that is created between the two reads does not look deleted.
	read(&catalog.InitialTokensQuery{}, func(had *wire.Response) {
		read(&catalog.TokensQuery{Secret: a.fingerprint()}, func(token *wire.Response) {
			if tokenIn(token) == nil && slices.Contains(had.Answer.Value.([]string), a.fingerprint()) {
				then(a.recording())
			} else {
				then(a.creating())
			}
		})
	})
}

// changed records the initial management token again if it was deleted. A server that ran an earlier release at first
// lacks the record. A closed cluster instead creates the token if it may be missing: it is the servers' own, and
// without it they can neither register themselves nor admit an agent.
func (a *InitialACLs) changed(token string) {
	l, leads := a.s.Leadership()
	if !leads || !a.hasToken() || token != a.fingerprint() {
		return
	}
	retry := func(l Leadership, resp *wire.Response) {
		if resp.Code != wire.OK {
			a.at, a.unrecorded = l.Now()+RetryDelay, true
		}
	}
	l.Read(&catalog.TokensQuery{Secret: token}, func(l Leadership, resp *wire.Response) {
		switch {
		case tokenIn(resp) != nil:
		case a.cfg.Closed:
			a.create(l)
		case resp.Code == wire.OK:
			start := a.recording()
			start.Policies = nil // they stay as they are
			l.Propose(start, l.still(retry))
		default:
			retry(l, resp)
		}
	})
}

func (a *InitialACLs) hasToken() bool {
	return a.cfg.ACLs && a.cfg.InitialManagement != "" && !a.cfg.ReplicatesACLs
}

func (a *InitialACLs) fingerprint() string { return catalog.Fingerprint(a.cfg.InitialManagement) }

// command lacks the initial management token, but closes the ACL bootstrap if there is one.
func (a *InitialACLs) command() *catalog.StartACL {
	start := &catalog.StartACL{Closed: a.hasToken(), Tokens: []catalog.Token{AnonymousToken(a.s.Wall())}}
	if a.cfg.ReplicatesACLs {
		return start // the rest comes from the primary datacenter
	}
	for _, b := range acl.Builtins {
		start.Policies = append(start.Policies, catalog.Policy{ID: b.ID, Name: b.Name, Description: b.Description,
			Rules: b.Text, Compiled: b.Rules})
	}
	return start
}

// AnonymousToken is the anonymous token as a new cluster has it, without permissions.
func AnonymousToken(now time.Time) catalog.Token {
	return catalog.Token{AccessorID: catalog.AnonymousID, SecretID: catalog.AnonymousSecret,
		Description: "Anonymous Token", CreateTime: now}
}

// tokenIn returns the token that a TokensQuery has found, or nil.
func tokenIn(resp *wire.Response) *catalog.Token {
	if resp.Code != wire.OK || len(resp.Answer.Value.([]*catalog.Token)) == 0 {
		return nil
	}
	return resp.Answer.Value.([]*catalog.Token)[0]
}

func newUUID(rng *prng.Rand) string {
	id := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, rng.Uint64()), rng.Uint64())
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80 // version 4 of RFC 4122
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}
