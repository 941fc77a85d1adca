package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/catalog"
)

var (
	errTokenRevived = errors.New("the cluster did not have it, and now it is valid: delete it if you had revoked it")
	errAgentRevived = errors.New("the cluster did not have it, and now it is valid: " +
		"delete it if you had revoked that agent")
)

// related tells whether the cluster may have had the tokens of the archive before. A new cluster lacks them all, and has
// revoked none.
func (x *exchange) related(saved []*catalog.Token) bool {
	accessors, secrets := lookUp(x.present)
	return x.own || x.restored != 0 || slices.ContainsFunc(saved, func(t *catalog.Token) bool {
		return t.AccessorID != catalog.AnonymousID && secrets[t.SecretID] != nil &&
			secrets[t.SecretID] == accessors[t.AccessorID]
	})
}

// revival compares the tokens that a restore brings with the cluster's tokens.
type revival struct {
	restored, present []*catalog.Token
}

// newRevival follows the exchange of tokens; nil: the restore revives no token.
func (x *exchange) newRevival(saved []*catalog.Token) *revival {
	_, removed := lookUp(x.removed)
	restored := slices.DeleteFunc(slices.Clone(saved), func(t *catalog.Token) bool { return removed[t.SecretID] != nil })
	if restored = append(restored, x.added...); len(restored) == 0 || !x.related(saved) {
		return nil
	}
	return &revival{restored: restored, present: x.present}
}

// listRevived reports the tokens that the restore makes valid. Call it right before the last step, because clients go
// on deleting tokens while the chunks are sent.
func (s *State) listRevived(ctx context.Context, c Cluster) {
	if s.revival == nil {
		return
	}
	tokens, err := presentTokens(ctx, c)
	if err != nil {
		tokens = s.revival.present
		s.Replaced.Add(Record{Type: kindToken}.Kind(), "All", fmt.Errorf("they could not be read again (%w), so a "+
			"token that was deleted during the restore may be valid again without being listed", err))
	}
	_, secrets := lookUp(tokens)
	now := time.Now()
	for _, t := range s.revival.restored {
		expired := !t.ExpirationTime.IsZero() && t.ExpirationTime.Before(now)
		if secrets[t.SecretID] != nil || expired || t.IsGuest() {
			continue
		}
		why := errTokenRevived
		if s.Credentials.OfAgent(t) {
			why = errAgentRevived
		}
		title := titleOf(fmt.Sprintf("%.80s", t.Description), t.AccessorID) // a long one must not push out the others
		s.Revived.Add("revived "+Record{Type: kindToken}.Kind(), title, why)
		s.RevivedAccessors = append(s.RevivedAccessors, t.AccessorID)
	}
}
