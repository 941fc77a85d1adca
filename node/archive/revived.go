package archive

import (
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

// listRevived reports the tokens that the restore makes valid, if the cluster may have had them before. A new cluster
// lacks all tokens of the archive, and has revoked none.
func (x *exchange) listRevived(saved []*catalog.Token) {
	accessors, secrets := lookUp(x.present)
	_, removed := lookUp(x.removed)
	related := x.own || x.restored != 0 || slices.ContainsFunc(saved, func(t *catalog.Token) bool {
		return t.AccessorID != catalog.AnonymousID && secrets[t.SecretID] != nil &&
			secrets[t.SecretID] == accessors[t.AccessorID]
	})
	if !related {
		return
	}
	now := time.Now()
	for _, t := range saved {
		expired := !t.ExpirationTime.IsZero() && t.ExpirationTime.Before(now)
		if secrets[t.SecretID] != nil || removed[t.SecretID] != nil || expired || t.IsGuest() {
			continue
		}
		why := errTokenRevived
		if x.s.Credentials.OfAgent(t) {
			why = errAgentRevived
		}
		title := titleOf(fmt.Sprintf("%.80s", t.Description), t.AccessorID) // a long one must not push out the others
		x.s.Revived.Add("revived "+Record{Type: kindToken}.Kind(), title, why)
		x.s.RevivedAccessors = append(x.s.RevivedAccessors, t.AccessorID)
	}
}
