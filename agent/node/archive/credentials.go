package archive

import (
	"errors"
	"math"
	"slices"

	"concord/catalog"
	"concord/catalog/acl/policy"
)

// Credentials recognizes the kinds of tokens that clusters issue themselves. No operator has a copy of the agents'
// tokens, or may have another one to put them back with, so those that the cluster has issued outlast a restore.
//
// The kind does not tell who issued a token, because an earlier restore may have brought it from another cluster. The
// index does: a restore creates the tokens that it keeps at its own index, and those of the archive have lower ones. So
// a cluster has issued exactly the tokens that are no older than its last restore.
type Credentials struct {
	// Agent recognizes the token of a secure cluster's client agent. Cluster recognizes the others: those of the
	// servers, of the operator, and of auto_config. Each may be nil.
	Agent, Cluster func(*catalog.Token) bool
}

func (c Credentials) ofAgent(t *catalog.Token) bool   { return c.Agent != nil && c.Agent(t) }
func (c Credentials) ofCluster(t *catalog.Token) bool { return c.Cluster != nil && c.Cluster(t) }

var (
	errTokenKept    = errors.New("the cluster has issued it")
	errTokenDropped = errors.New("it was not kept, because an earlier restore may have brought it from another cluster")
	errCallerKept   = errors.New("it has restored the snapshot: delete it if you no longer need it")
	errManagerKept  = errors.New("the token that has restored the snapshot expires, and no other management token is left")
	errCallerRights = errors.New("it has restored the snapshot, so it gets the policy " + callerPolicy + ", which has " +
		callerRules + ": delete that policy if you no longer need it")
)

// The policy for a caller whom the archive would lock out.
const (
	callerPolicyID = "00000000-0000-0000-0000-00000000c001"
	callerPolicy   = "builtin/snapshot-restore"
	callerRules    = `acl = "write"`
)

// exchangeTokens leaves out the revoked tokens of the archive, and adds the credentials that the cluster has issued,
// and the caller's token. Call it before anything uses FirstIndex.
func (s *State) exchangeTokens(now *excerpt) error {
	x, err := s.newExchange(now)
	if err != nil {
		return err
	}
	saved, err := s.Read(&catalog.TokensQuery{})
	if err != nil {
		return err
	}
	x.keepIssued(saved.([]*catalog.Token))
	if err := x.leaveOutRevoked(saved.([]*catalog.Token)); err != nil {
		return err
	}
	if len(x.added) > 0 {
		s.least = x.index + leap // the writes that come during the restore do not reach it, so it is the restore's index
	}
	if err := errors.Join(catalog.ExchangeTokens(s.l.batch, s.FirstIndex(), x.removed, x.added), x.keepCaller()); err != nil {
		return err
	}
	for _, t := range x.added {
		s.l.needs = max(s.l.needs, catalog.Needs(t))
	}
	return s.l.commit()
}

// exchange decides which tokens a restore removes from the archive, and which ones it adds.
type exchange struct {
	s *State
	*excerpt
	present  []*catalog.Token // all that the cluster has
	restored uint64           // the index of its last restore; 0: there was none
	ledger   *catalog.Ledger

	removed, added []*catalog.Token
	// keptFrom is an index of the archive from which its credentials are known to have outlasted all restores since.
	keptFrom uint64
}

func (s *State) newExchange(now *excerpt) (x *exchange, err error) {
	x = &exchange{s: s, excerpt: now, restored: now.epoch.Restore, keptFrom: math.MaxUint64}
	if !now.epoch.Known() { // without an epoch, any token may have come with a restore
		x.restored = math.MaxUint64
	}
	if x.present, err = catalog.StoredTokens(now); err != nil {
		return nil, err
	}
	x.ledger, err = catalog.LedgerOf(now, x.restored)
	return x, err
}

func (x *exchange) isCaller(t *catalog.Token) bool {
	return catalog.Fingerprint(t.SecretID) == x.s.Caller
}

// keepCaller keeps the operator from being locked out.
func (x *exchange) keepCaller() error {
	i := slices.IndexFunc(x.present, x.isCaller)
	if i < 0 || x.present[i].IsGuest() { // there are no ACLs, or the primary datacenter has the token
		return nil
	}
	caller := x.present[i]
	if !caller.ExpirationTime.IsZero() {
		if err := x.keepManagers(); err != nil {
			return err
		}
	}
	added, granted, err := x.keep(caller)
	switch {
	case granted:
		x.s.Kept.addToken(caller, errCallerRights)
	case added && caller.Description != catalog.InitialDescription: // the leader would create that one again
		x.s.Kept.addToken(caller, errCallerKept)
	}
	return err
}

// keep gives the restored state a token with acl:write.
func (x *exchange) keep(t *catalog.Token) (added, granted bool, err error) {
	rules, err := policy.Parse(callerRules)
	if err != nil {
		return false, false, err
	}
	x.s.l.needs = max(x.s.l.needs, catalog.Needs(t))
	return catalog.KeepCaller(x.s.l.batch, t, x.s.datacenter(), &catalog.Policy{ID: callerPolicyID,
		Name: callerPolicy, Description: "Lets a token undo its restore", Rules: callerRules, Compiled: rules})
}

// keepManagers keeps the operator from being locked out when the caller's token expires. The managers in another
// cluster's archive do not help. Those that came with one count only if the cluster has no others, and an undo keeps none
// that the undone restore has brought.
func (x *exchange) keepManagers() error {
	s := x.s
	present, err := catalog.LastingManagers(x.View, s.datacenter())
	if err != nil {
		return err
	}
	if own, err := catalog.WithoutForeign(x.View, present); err != nil {
		return err
	} else if len(own) > 0 {
		present = own
	}
	restored, err := catalog.LastingManagers(s.l.batch, s.datacenter())
	if err != nil {
		return err
	}
	helping, err := catalog.WithoutForeign(x.View, restored)
	_, known := lookUp(present)
	if err != nil || len(helping) > 0 && (s.Undoes != 0 || s.own()) ||
		slices.ContainsFunc(restored, func(t *catalog.Token) bool { return known[t.SecretID] != nil }) {
		return err
	}
	for _, t := range present {
		if s.Undoes != 0 && t.CreateIndex < s.Undoes {
			continue
		}
		if _, _, err := x.keep(t); err != nil {
			return err
		}
		s.Kept.addToken(t, errManagerKept)
	}
	return nil
}

// replace adds a token instead of those of the archive that have its secret or its accessor ID. These may be nil.
func (x *exchange) replace(t *catalog.Token, others ...*catalog.Token) {
	x.removed = append(x.removed, slices.DeleteFunc(others, func(t *catalog.Token) bool { return t == nil })...)
	x.added = append(x.added, t)
}

// keepIssued goes through the cluster's credentials. One that the archive has too gets its permissions from there.
func (x *exchange) keepIssued(saved []*catalog.Token) {
	accessors, secrets := lookUp(saved)
	ofCluster, ofAgent := x.s.Credentials.ofCluster, x.s.Credentials.ofAgent
	var first, last []*catalog.Token // the report is bounded, and management tokens must not fall off it
	for _, t := range x.present {
		if ofCluster(t) {
			first = append(first, t)
		} else if ofAgent(t) {
			last = append(last, t)
		}
	}
	for _, t := range slices.Concat(first, last) {
		issued, same, rival := t.CreateIndex >= x.restored, secrets[t.SecretID], accessors[t.AccessorID]
		switch {
		case !issued && same == nil && !x.isCaller(t):
			x.s.Replaced.addToken(t, errTokenDropped)
		case !issued:
		case same != nil && same == rival:
			// The cluster had issued it when it saved the archive, and so all tokens that it had created later.
			x.keptFrom = min(x.keptFrom, same.CreateIndex)
			x.replace(same, same)
		default:
			if x.replace(t, same, rival); same == nil { // the rival may be of an earlier agent with the name
				x.s.Kept.addToken(t, errTokenKept)
			}
		}
	}
}

func lookUp(tokens []*catalog.Token) (byAccessor, bySecret map[string]*catalog.Token) {
	byAccessor, bySecret = map[string]*catalog.Token{}, map[string]*catalog.Token{}
	for _, t := range tokens {
		byAccessor[t.AccessorID], bySecret[t.SecretID] = t, t
	}
	return byAccessor, bySecret
}
