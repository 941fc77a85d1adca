package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"concord/catalog"
	"concord/internal/sys/sleep"
)

// checkToken fails if the token may not save or lock. It waits until the servers can tell, or ctx ends.
func (b *backup) checkToken(ctx context.Context) error {
	for {
		err := b.tryToken(ctx)
		switch {
		case err == nil || ctx.Err() != nil:
			return nil
		case errors.Is(err, errLacksRule) || isStatus(err, http.StatusForbidden):
			return b.denied(err)
		}
		b.log.Warn("Failed to check the token, will retry", "error", err)
		sleep.For(ctx, min(b.interval, 10*time.Second))
	}
}

var errLacksRule = errors.New("Permission denied")

// tryToken creates a session, because only the agent knows for which node that needs the permission.
func (b *backup) tryToken(ctx context.Context) error {
	needs := []map[string]string{{"Resource": "acl", "Access": "write"},
		{"Resource": "key", "Segment": b.lockKey, "Access": "write"}}
	out, err := b.c.api.Until(ctx).Do(http.MethodPost, "/v1/internal/acl/authorize", nil, needs)
	if isStatus(err, http.StatusUnauthorized) { // there are no ACLs
		return nil
	}
	var decisions []struct {
		Resource string
		Allow    bool
	}
	if err == nil {
		err = json.Unmarshal(out, &decisions)
	}
	if err != nil {
		return err
	}
	for _, d := range decisions {
		if !d.Allow {
			return fmt.Errorf("%w: the token lacks %s:write", errLacksRule, d.Resource)
		}
	}
	s, err := b.c.api.NewSession(backupSession, catalog.BehaviorRelease)
	if err == nil {
		_ = s.End() // if nobody hears it, the TTL ends the session
	}
	return err
}

const backupSession = "Consul Snapshot Agent"

// denied adds the policy that the command needs to a denial.
func (b *backup) denied(cause error) error {
	rules := "acl = \"write\"\n"
	if b.interval > 0 {
		rules += fmt.Sprintf("key %q { policy = \"write\" }\nsession_prefix \"\" { policy = \"write\" }\n", b.lockKey)
	}
	if b.interval > 0 && b.service != "" {
		rules += fmt.Sprintf("service %q { policy = \"write\" }\n", b.service)
	}
	return fmt.Errorf("No snapshot can be saved: %w\nThe token needs a policy with these rules:\n\n%s", cause, rules)
}
