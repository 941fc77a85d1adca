package admission

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"concord/transport/network"
)

// ErrUnknown tells that the servers do not have the token of a client agent that was admitted before.
var ErrUnknown = errors.New("the servers at retry_join do not have this agent's token. If they replace lost servers, " +
	"restore a snapshot there. If this agent is newer than the snapshot, or was revoked, run `invite` on a server, " +
	"and restart this agent with the new join secret: it keeps its services")

var (
	errNoAddress      = errors.New("retry_join has no address")
	errFormer         = errors.New("the server at this saved address is of another cluster, or lacks this agent's token")
	errEarlierRelease = errors.New("the remote agent runs a release that cannot renew credentials: upgrade it")
	errNameInUse      = errors.New("this agent's name is in use: if no other node has it, " +
		"delete the ACL token 'Agent of NAME', which is not this agent's")
)

// secretOf is what a client agent and the servers prove to each other in place of a join secret. It is not the token's
// fingerprint, which travels in requests.
func secretOf(token string) Secret { return sha256.Sum256([]byte(protocol + " token\x00" + token)) }

// digest recognizes a join secret, and does not reveal it.
func (s Secret) digest() string {
	sum := sha256.Sum256(append([]byte(protocol+" digest\x00"), s[:]...))
	return hex.EncodeToString(sum[:])
}

// HasUsed tells whether the member has had a join secret before. Only a new one shows that an operator wants it to be
// admitted again: a revoked agent still has its old one.
func (m *Member) HasUsed(s Secret) bool { return m.Used == s.digest() }

// Renewal is a member that asks servers for the present credentials of their cluster.
type Renewal struct {
	Member               *Member
	Node, ID, Datacenter string
	// Invitation is a join secret that the member has not used; nil: it has none.
	Invitation *Secret
	// Network has the sockets; nil: the operating system.
	Network network.Network
}

// Ask returns what the member has to keep from now on, and the address that has told it. It proves its token, and uses
// its invitation only if no server has that. The error wraps ErrUnknown if a server has said so.
//
// Saved addresses are not the operator's choice, and may belong to another cluster by now. So only a server with the
// member's own CA counts there.
func (r *Renewal) Ask(ctx context.Context, addrs []string, saved ...string) (m *Member, from string, err error) {
	all := slices.Concat(addrs, saved)
	own := func(a *answer) bool { return a.Member.Authority == r.Member.Authority }
	answers, errs := askAll(ctx, all, own, func(ctx context.Context, addr string) (*answer, error) {
		return r.ask(ctx, addr, secretOf(r.Member.Token), true)
	})
	for i, a := range answers {
		switch isSaved := i >= len(addrs); {
		case a != nil && (own(a) || m == nil && !isSaved): // it prefers its own cluster
			m, from = a.Member, all[i]
		case isSaved && (a != nil || errors.Is(errs[i], ErrUnknown)):
			errs[i] = fmt.Errorf("%s: %w", all[i], errFormer)
		}
	}
	var unknown error
	for i := 0; m == nil && i < len(addrs); i++ {
		if !errors.Is(errs[i], ErrUnknown) {
			continue
		}
		if unknown, errs[i] = ErrUnknown, nil; r.Invitation == nil {
			continue
		}
		var a *answer
		if a, errs[i] = r.ask(ctx, addrs[i], *r.Invitation, false); a != nil {
			m, from = a.Member, addrs[i]
		}
	}
	if m == nil {
		return nil, "", cmp.Or(errors.Join(append([]error{unknown}, errs...)...), errNoAddress)
	}
	if m.Token, m.Used = cmp.Or(m.Token, r.Member.Token), r.Member.Used; r.Invitation != nil {
		m.Used = r.Invitation.digest()
	}
	return m, from, nil
}

// ask returns a welcome, or why there is none.
func (r *Renewal) ask(ctx context.Context, addr string, s Secret, byToken bool) (*answer, error) {
	q := question{Node: r.Node, NodeID: r.ID, Datacenter: r.Datacenter, ByToken: byToken}
	a, err := ask(ctx, r.Network, addr, s, q)
	switch {
	case err == nil && a.Verdict == welcome:
		return a, nil
	case err == nil:
		err = errors.New("the remote agent has not bootstrapped the cluster yet")
	case byToken && (errors.Is(err, reasons[closed]) || errors.Is(err, reasons[stranger])):
		err = errEarlierRelease
	case errors.Is(err, ErrTaken):
		err = errNameInUse
	}
	return nil, fmt.Errorf("%s: %w", addr, err)
}

// GossipKey returns to a server the key of its cluster's quorum, and the address that has told it; empty: none has.
// Both sides prove the key of the agent CA. The servers' token would not do, because every snapshot has it.
func (r *Renewal) GossipKey(ctx context.Context, addrs []string) (key, from string) {
	q := question{Node: r.Node, Datacenter: r.Datacenter, ByAuthority: true}
	if got, at := r.welcomes(ctx, addrs, secretOf(r.Member.Server.AuthorityKey), q, true); len(got) > 0 {
		return got[0].Member.GossipKey, at[0]
	}
	return "", ""
}

// welcomes returns the responses of those servers that accept a question, with their addresses. If one is enough, it
// does not wait for silent ones after that.
func (r *Renewal) welcomes(ctx context.Context, addrs []string, s Secret, q question,
	oneIsEnough bool) (got []*answer, at []string) {
	answers, _ := askAll(ctx, addrs, func(a *answer) bool { return oneIsEnough && a.Verdict == welcome },
		func(ctx context.Context, addr string) (*answer, error) { return ask(ctx, r.Network, addr, s, q) })
	for i, a := range answers {
		if a != nil && a.Verdict == welcome {
			got, at = append(got, a), append(at, addrs[i])
		}
	}
	return got, at
}

// Replace keeps the new credentials of a client agent.
func (f Folder) Replace(m *Member) error { return f.save(m, Subject{}) }
