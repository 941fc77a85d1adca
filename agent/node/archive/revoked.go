package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/agent/node/clusterid"
	"concord/catalog"
)

var (
	errTokenRevoked = errors.New("it was deleted since the snapshot")
	errAgentRevoked = errors.New("it was deleted since the snapshot: to admit that agent again, run `invite` on a " +
		"server, and restart the agent with the new join secret")
	errTokenRevived  = errors.New("it had been deleted")
	errTokenDoubtful = errors.New("the cluster did not have it, and cannot tell why: delete it if you had revoked it")
)

// leaveOutRevoked goes through the tokens of the archive. DESIGN.md has the rules.
func (x *exchange) leaveOutRevoked(saved []*catalog.Token) error {
	s, related := x.s, x.related(saved)
	_, replaced := lookUp(x.removed)
	for _, t := range saved {
		fate, err := catalog.FateOf(x.View, t)
		if err != nil {
			return err
		}
		revoked := fate == catalog.Revoked || fate == catalog.Unmarked && x.hasHad(t)
		switch {
		case t.AccessorID == catalog.AnonymousID:
		case fate == catalog.Present:
			s.standby = append(s.standby, t)
		case replaced[t.SecretID] != nil:
		case revoked && !s.ReviveTokens && s.Credentials.ofAgent(t):
			x.removed = append(x.removed, t)
			s.Revoked.addToken(t, errAgentRevoked)
		case revoked && !s.ReviveTokens:
			x.removed = append(x.removed, t)
			s.Revoked.addToken(t, errTokenRevoked)
		case revoked:
			s.noteRevived(t, errTokenRevived)
		case fate == catalog.Unmarked && related:
			s.noteRevived(t, errTokenDoubtful)
		}
	}
	return nil
}

// hasHad tells whether the cluster, or the one that it was rebuilt from, has had a token that no restore has dropped.
func (x *exchange) hasHad(t *catalog.Token) bool {
	s := x.s
	if s.continued() { // a cluster that was rolled back has not come as far as its latest snapshot
		return t.CreateIndex <= x.index && (x.ledger.Unrecorded <= s.Index || t.CreateIndex >= x.keptFrom)
	}
	return slices.ContainsFunc(x.ledger.RebuiltFrom, func(from catalog.Rebuild) bool {
		return clusterid.ID(from.Cluster).Continues(clusterid.ID(s.Cluster)) && s.Index <= from.Index
	})
}

// related tells whether the cluster may have had tokens of the archive without knowing it. A new cluster has not.
func (x *exchange) related(saved []*catalog.Token) bool {
	accessors, secrets := lookUp(x.present)
	return x.s.continued() || x.ledger.Unrecorded != 0 || !x.s.own() && slices.ContainsFunc(saved, func(t *catalog.Token) bool {
		return t.AccessorID != catalog.AnonymousID && secrets[t.SecretID] != nil &&
			secrets[t.SecretID] == accessors[t.AccessorID]
	})
}

// addToken reports a token, unless it has ended by itself.
func (all *Faults) addToken(t *catalog.Token, why error) bool {
	if t.IsGuest() || !t.ExpirationTime.IsZero() && t.ExpirationTime.Before(time.Now()) {
		return false
	}
	// A long description must not push out the others.
	all.Add(Record{Type: kindToken}.Kind(), titleOf(fmt.Sprintf("%.80s", t.Description), t.AccessorID), why)
	return true
}

func (s *State) noteRevived(t *catalog.Token, why error) {
	if s.Revived.addToken(t, why) {
		s.RevivedAccessors = append(s.RevivedAccessors, t.AccessorID)
	}
}

// listRevokedMeanwhile reports the tokens that were deleted while the chunks were sent, if the last step revives them.
func (s *State) listRevokedMeanwhile(ctx context.Context, c Cluster) error {
	if s.standing.Ledger && !s.ReviveTokens || len(s.standby) == 0 {
		return nil
	}
	view, err := presentRows(ctx, c, catalog.RestoreInputs()...)
	if err != nil {
		return err
	}
	for _, t := range s.standby {
		if fate, err := catalog.FateOf(view, t); err != nil {
			return err
		} else if fate != catalog.Present {
			s.noteRevived(t, errTokenRevived)
		}
	}
	return nil
}
