package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"concord/agent/node/clusterid"
	"concord/catalog"
)

// Credentials recognizes the kinds of tokens that clusters issue themselves. No operator has a copy of the agents'
// tokens, or may have another one to put them back with, so those that the cluster has issued outlast a restore.
//
// The kind does not tell who issued a token, because an earlier restore may have brought it from another cluster. The
// index does: a restore creates the tokens that it keeps at its own index, and those of the archive have lower ones. So
// a cluster has issued exactly the tokens that are no older than its last restore.
type Credentials struct {
	// OfAgent recognizes the token of a secure cluster's client agent, whose deletion outlasts a restore too. OfCluster
	// recognizes the others: those of the servers, of the operator, and of auto_config.
	OfAgent, OfCluster func(*catalog.Token) bool
	// Optional lets a restore go on if the tokens cannot be read, because the cluster may have none.
	Optional bool
}

var (
	errTokenKept    = errors.New("it stays valid, beside the tokens of the snapshot")
	errTokenDropped = errors.New("it was not kept, because an earlier restore may have brought it from another cluster")
	errTokenRevoked = errors.New("it was deleted since the snapshot, and stays deleted: to admit that agent again, " +
		"run `invite` on a server, and restart the agent with the new join secret")
)

// keepCredentials adds the credentials that the cluster has issued to the state, and leaves out revoked ones.
// Call it after the restore has begun, when no other one can end any more, and before anything uses FirstIndex.
func (s *State) keepCredentials(ctx context.Context, c Cluster) error {
	if s.Credentials == nil {
		return nil
	}
	x, index, err := s.newExchange(ctx, c)
	switch {
	case err != nil && s.Credentials.Optional:
		s.Replaced.Add(Record{Type: kindToken}.Kind(), "All", fmt.Errorf("they could not be read (%w), so an agent "+
			"whose token from auto_config is newer than the snapshot has lost it: remove its auto-config.json, and "+
			"restart it with a valid intro token. Tokens that were deleted since the snapshot are valid again", err))
		return nil
	case err != nil:
		return fmt.Errorf("read the agents' tokens, which a restore has to keep: %w", err)
	}
	saved, err := s.Read(&catalog.TokensQuery{})
	if err != nil {
		return err
	}
	x.keepIssued(saved.([]*catalog.Token))
	x.leaveOutRevoked(saved.([]*catalog.Token))
	s.revival = x.newRevival(saved.([]*catalog.Token))
	if len(x.added) > 0 {
		s.least = index + leap // the writes that come during the restore do not reach it, so it is the restore's index
	}
	if err := catalog.ExchangeTokens(s.l.batch, s.FirstIndex(), x.removed, x.added); err != nil {
		return err
	}
	for _, t := range x.added {
		s.l.needs = max(s.l.needs, catalog.Needs(t))
	}
	return s.l.commit()
}

// exchange decides which tokens a restore removes from the archive, and which ones it adds.
type exchange struct {
	s        *State
	present  []*catalog.Token // all that the cluster has
	restored uint64           // the index of its last restore; 0: there was none
	own      bool             // the archive is of this cluster, or of one that it has recovered

	removed, added []*catalog.Token
	// keptFrom is an index of the archive from which its credentials are known to have outlasted all restores since.
	keptFrom uint64
}

// newExchange reads what the cluster has, and also returns its index.
func (s *State) newExchange(ctx context.Context, c Cluster) (*exchange, uint64, error) {
	tokens, unread := presentTokens(ctx, c)
	id, unnamed := clusterOf(ctx, c)
	epoch, index, err := epochOf(ctx, c)
	now, saved := clusterid.ID(id), clusterid.ID(s.Cluster)
	x := &exchange{s: s, present: tokens, restored: epoch.Restore, keptFrom: math.MaxUint64,
		own: saved != "" && (now == saved || now.Replaces(saved))}
	if !epoch.Known() { // without an epoch, any token may have come with a restore
		x.restored = math.MaxUint64
	}
	if x.restored <= s.Index {
		x.keptFrom = 0
	}
	return x, index, cmp.Or(unread, unnamed, err)
}

// keepIssued goes through the cluster's credentials. One that the archive has too gets its permissions from there.
func (x *exchange) keepIssued(saved []*catalog.Token) {
	accessors, secrets := lookUp(saved)
	ofCluster, ofAgent := x.s.Credentials.OfCluster, x.s.Credentials.OfAgent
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
		case !issued && same == nil:
			x.note(t, errTokenDropped)
		case !issued:
		case same != nil && same == rival:
			// The cluster had issued it when it saved the archive, and so all tokens that it had created later.
			x.keptFrom = min(x.keptFrom, same.CreateIndex)
			x.removed, x.added = append(x.removed, same), append(x.added, same)
		default:
			for _, other := range []*catalog.Token{same, rival} { // such as that of an earlier agent with the name
				if other != nil {
					x.removed = append(x.removed, other)
				}
			}
			if x.added = append(x.added, t); same == nil {
				x.note(t, errTokenKept)
			}
		}
	}
}

// leaveOutRevoked goes through the agents' tokens that only the archive has. If no restore can have dropped one, an
// operator has deleted it. Otherwise it has to be valid: that is how a rebuilt cluster gets its agents.
func (x *exchange) leaveOutRevoked(saved []*catalog.Token) {
	_, secrets := lookUp(x.present)
	replaced, _ := lookUp(x.added)
	for _, t := range saved {
		switch {
		case !x.s.Credentials.OfAgent(t) || secrets[t.SecretID] != nil || replaced[t.AccessorID] != nil:
		case x.own && t.CreateIndex >= x.keptFrom:
			x.removed = append(x.removed, t)
			x.note(t, errTokenRevoked)
		}
	}
}

// note reports on a token.
func (x *exchange) note(t *catalog.Token, why error) {
	x.s.Replaced.Add(Record{Type: kindToken}.Kind(), titleOf(t.Description, t.AccessorID), why)
}

func lookUp(tokens []*catalog.Token) (byAccessor, bySecret map[string]*catalog.Token) {
	byAccessor, bySecret = map[string]*catalog.Token{}, map[string]*catalog.Token{}
	for _, t := range tokens {
		byAccessor[t.AccessorID], bySecret[t.SecretID] = t, t
	}
	return byAccessor, bySecret
}
