//go:build system

package agenttest

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/daemon/admission"
)

// ownTokens are those with which agents of a secure cluster act themselves.
func ownTokens(agents ...*Agent) (secrets []string) {
	for _, a := range agents {
		m, err := admission.In(a.DataDir).Member()
		require.NoError(a.w, err)
		secrets = append(secrets, m.Token)
	}
	return secrets
}

// requireTokens checks the status with which a server responds to each token.
func (a *Agent) requireTokens(status int, secrets ...string) {
	a.w.Helper()
	for i, secret := range secrets {
		require.Equal(a.w, status, a.as(secret, "GET /v1/acl/token/self", "").Status, "token %d", i)
	}
}

// stagingSnapshot returns a snapshot of a cluster that is gone, and its tokens. One of its agents is called "same".
func stagingSnapshot(w *World) (file string, secrets []string) {
	f := newSecureFleet(w, "staging", 1).start()
	agents := []*Agent{f.servers[0], f.client("same"), f.client("tester")}
	file = f.save()
	each(agents, (*Agent).Crash)
	return file, append(ownTokens(agents...), f.servers[0].Token)
}

func TestSecureRestoreUndoesAForeignSnapshot(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		wrong, foreign := stagingSnapshot(w)
		f := newSecureFleet(w, "s", 1).start()
		s, same, revoked := f.servers[0], f.client("same"), f.client("revoked")
		backup := f.save()
		late, stopped := f.client("late"), f.client("stopped")
		stopped.Stop()
		f.revoke(revoked)
		own := append(ownTokens(s, same, late, stopped), s.Token)

		s.run("snapshot", "restore", s.overwriteFlag(), wrong)
		s.requireTokens(http.StatusOK, own...)
		s.run("snapshot", "restore", f.save()) // a scheduled backup does not make the foreign tokens the cluster's own
		out := s.run("snapshot", "restore", backup)
		s.requireTokens(http.StatusForbidden, append(foreign, ownTokens(revoked)...)...)
		s.requireTokens(http.StatusOK, own...)
		require.Regexp(w, `"Operator of the cluster" .*: it was not kept`, out)
		require.NotRegexp(w, `"Operator of the cluster" .*: the cluster has issued it`, out)
		for _, a := range []*Agent{same, late, stopped.Start()} {
			f.serves(a)
		}
	})
}

func TestSecureRestoresAfterARebuild(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		wrong, foreign := stagingSnapshot(w)
		old := newSecureFleet(w, "s", 1).start()
		same, revoked := old.client("same"), old.client("revoked")
		backup := old.save()
		each(append(old.servers, revoked), (*Agent).Crash)
		f := newSecureFleet(w, "new", 1).start()
		s := f.servers[0]
		own := append(ownTokens(s, same), s.Token, old.servers[0].Token)
		restore := func(file string) string {
			w.Helper()
			out := s.run("snapshot", "restore", s.overwriteFlag(), file)
			s.requireTokens(http.StatusOK, own...)
			s.requireTokens(http.StatusForbidden, foreign...)
			return out
		}
		s.run("snapshot", "restore", s.overwriteFlag(), wrong)
		restore(backup)
		f.serves(same)
		own = append(own, ownTokens(f.client("newcomer"))...)

		rebuilt := f.save()
		f.revoke(revoked)
		require.Regexp(w, `"Agent of revoked" .*: it was deleted since`, restore(rebuilt))
		s.requireTokens(http.StatusForbidden, ownTokens(revoked)...)
		out := restore(backup)
		require.Regexp(w, `"Agent of revoked" .*: it was deleted since`, out)
		require.NotContains(w, out, "Agent of same")
		s.requireTokens(http.StatusForbidden, ownTokens(revoked)...)

		for _, undo := range []string{rebuilt, backup} {
			s.run("snapshot", "restore", s.overwriteFlag(), wrong)
			restore(undo)
			f.serves(same)
		}
	})
}

// The snapshot lacks the built-in policies, without which the kept management tokens could do nothing.
func TestSecureRestoreOfAClusterWithoutACLs(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		plain := w.Cluster(Spec{Servers: 1}).Servers[0]
		plain.Put("/v1/kv/data", "precious")
		f := newSecureFleet(w, "new", 1).start()
		s, client := f.servers[0], f.client("client")
		s.Put(s.overwriting(), plain.Get("/v1/snapshot"))
		require.Equal(w, "precious", s.Get("/v1/kv/data?raw"))
		require.Contains(w, s.as("anonymous", "PUT /v1/acl/bootstrap", "").Body, "no longer allowed")
		f.serves(client)
		f.client("newcomer")
	})
}
