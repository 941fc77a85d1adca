package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"concord/catalog"
	"concord/node/clusterid"
)

// Credentials tells apart the tokens that a cluster has issued itself. No operator has a copy of the agents'
// tokens, or may have another one to put them back with, so they outlast a restore.
type Credentials struct {
	// OfAgent recognizes the token of a secure cluster's client agent, whose deletion outlasts a restore too. OfCluster
	// recognizes the others: those of the servers, of the operator, and of auto_config.
	OfAgent, OfCluster func(*catalog.Token) bool
	// Optional lets a restore go on if the tokens cannot be read, because the cluster may have none.
	Optional bool
}

var (
	errTokenKept    = errors.New("it stays valid, beside the tokens of the snapshot")
	errTokenRevoked = errors.New("it was deleted since the snapshot, and stays deleted: to admit that agent again, " +
		"run `invite` on a server, and restart the agent with the new join secret")
)

// keepCredentials adds the cluster's present credentials to the state. In the cluster's own snapshot, the token of an
// agent that the cluster no longer has was revoked, and is left out. That of another cluster brings its agents along.
func (s *State) keepCredentials(ctx context.Context, c Cluster) error {
	if s.Credentials == nil {
		return nil
	}
	from, to := catalog.TokenKeys()
	now, err := present[*catalog.Token](ctx, c, from, to)
	id, unknown := clusterOf(ctx, c)
	switch err = cmp.Or(err, unknown); {
	case err != nil && s.Credentials.Optional:
		s.Replaced.Add(Record{Type: kindToken}.Kind(), "All", fmt.Errorf("they could not be read (%w), so an agent "+
			"whose token from auto_config is newer than the snapshot has lost it: remove its auto-config.json, and "+
			"restart it with a valid intro token", err))
		return nil
	case err != nil:
		return fmt.Errorf("read the agents' tokens, which a restore has to keep: %w", err)
	}
	all, err := s.Read(&catalog.TokensQuery{})
	if err != nil {
		return err
	}
	now = slices.DeleteFunc(now, func(t *catalog.Token) bool {
		return !s.Credentials.OfAgent(t) && !s.Credentials.OfCluster(t)
	})
	saved := clusterid.ID(s.Cluster)
	own := saved != "" && (clusterid.ID(id) == saved || clusterid.ID(id).Replaces(saved))
	removed, added := s.compareTokens(all.([]*catalog.Token), now, own)
	if err := catalog.ExchangeTokens(s.l.batch, s.Index, removed, added); err != nil {
		return err
	}
	return s.l.commit()
}

// compareTokens returns the tokens of the archive that have to go, and the present credentials that it lacks. A token
// that both have keeps the permissions that the archive gives it.
func (s *State) compareTokens(saved, kept []*catalog.Token, own bool) (removed, added []*catalog.Token) {
	note := func(t *catalog.Token, why error) {
		s.Replaced.Add(Record{Type: kindToken}.Kind(), titleOf(t.Description, t.AccessorID), why)
	}
	missing, accessors := map[string]bool{}, map[string]bool{}
	for _, t := range kept {
		missing[t.SecretID], accessors[t.AccessorID] = true, true
	}
	for _, t := range saved {
		switch {
		case missing[t.SecretID]:
			delete(missing, t.SecretID)
		case accessors[t.AccessorID]: // the agent was admitted again
			removed = append(removed, t)
		case own && s.Credentials.OfAgent(t):
			removed = append(removed, t)
			note(t, errTokenRevoked)
		}
	}
	for _, t := range kept {
		if missing[t.SecretID] {
			added, s.l.needs = append(added, t), max(s.l.needs, catalog.Needs(t))
			note(t, errTokenKept)
		}
	}
	return removed, added
}
