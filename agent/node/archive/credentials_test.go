package archive

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// withID is a cluster that tells its ID, and fails to if that is empty.
type withID struct {
	*cluster
	id string
}

func (c withID) Do(ctx context.Context, req *wire.Request) *wire.Response {
	switch {
	case req.Procedure == nil:
		return c.cluster.Do(ctx, req)
	case c.id == "":
		return &wire.Response{Code: wire.Refused, Err: "refused"}
	}
	answer, _, _ := c.m.Read(&catalog.ContentsQuery{})
	contents := answer.Value.(*catalog.Contents)
	standing := &wire.Standing{Cluster: c.id, Data: contents.Data, Formers: contents.RebuiltFrom,
		Ledger: c.m.Applied().Newest >= catalog.SinceLedger}
	return &wire.Response{Reply: &wire.Reply{Cluster: c.id, Standing: standing}}
}

// finishUpgrade gives the state the format with the ledger. Until then it has that of concord.7.
func (c withID) finishUpgrade() { c.do(&catalog.NoteBackup{}) }

func (c withID) load(t *testing.T, file []byte, credentials Credentials) *State {
	s, err := LoadFor(t.Context(), c, bytes.NewReader(file), t.TempDir())
	require.NoError(t, err)
	s.Credentials, s.Overwrite, s.AllowNoCopy = credentials, c.id, true
	return s
}

// withTokens returns a cluster with tokens that are given as NAME or NAME=VERSION. All of it decides the secret.
func withTokens(t *testing.T, id string, tokens ...string) withID {
	c := withID{newCluster(t), id}
	c.issue(t, tokens...)
	return c
}

func (c withID) issue(t *testing.T, tokens ...string) {
	for _, token := range tokens {
		name, _, _ := strings.Cut(token, "=")
		require.Empty(t, c.do(&catalog.WriteToken{Create: true, Token: catalog.Token{Description: token,
			AccessorID: uuid.NewSHA1(uuid.NameSpaceDNS, []byte(name)).String(),
			SecretID:   uuid.NewSHA1(uuid.NameSpaceURL, []byte(token)).String()}}).Err)
	}
}

func (c withID) revoke(t *testing.T, name string) {
	require.True(t, c.do(&catalog.DeleteToken{AccessorID: uuid.NewSHA1(uuid.NameSpaceDNS, []byte(name)).String()}).OK)
}

func (c withID) save(t *testing.T) []byte {
	saved, err := Save(t.Context(), c, wire.Default, t.TempDir())
	require.NoError(t, err)
	defer saved.Close()
	var file bytes.Buffer
	require.NoError(t, saved.Write(&file))
	return file.Bytes()
}

// restore checks which tokens the cluster has afterwards, and returns the report.
func (c withID) restore(t *testing.T, file []byte, credentials Credentials, want ...string) string {
	t.Helper()
	s := c.load(t, file, credentials)
	defer s.Close()
	require.NoError(t, s.Restore(t.Context(), c))
	require.ElementsMatch(t, want, c.tokens(t))
	return fmt.Sprint(s.Replaced, s.Revoked, s.Revived, s.RevivedAccessors)
}

func (c withID) tokens(t *testing.T) (all []string) {
	for _, token := range read[[]*catalog.Token](t, c.cluster, &catalog.TokensQuery{}) {
		all = append(all, token.Description)
	}
	return all
}

func begins(prefix string) func(*catalog.Token) bool {
	return func(t *catalog.Token) bool { return strings.HasPrefix(t.Description, prefix) }
}

func TestRestoreKeepsCredentials(t *testing.T) {
	t.Parallel()
	file := withTokens(t, "A", "agent-both", "agent-gone", "agent-again=1", "operator-old", "app-old").save(t)

	present := []string{"agent-both", "agent-late", "agent-again=2", "operator-new", "app-new"}
	always := []string{"agent-both", "agent-late", "agent-again=2", "operator-new"}
	withGone := append([]string{"agent-gone", "operator-old", "app-old"}, always...)
	// The cluster itself, its recovery, a new one, a new one in its pool, and one that does not answer.
	for id, want := range map[string][]string{"A": always, "B/A": always, "B": withGone, "B+A": withGone, "": present} {
		c := withTokens(t, id, present...)
		s := c.load(t, file, Credentials{Agent: begins("agent"), Cluster: begins("operator")})
		require.Equal(t, id == "", s.Restore(t.Context(), c) != nil, id)
		require.NoError(t, s.Close())
		require.ElementsMatch(t, want, c.tokens(t), id)
		replaced := catalog.Fingerprint(uuid.NewSHA1(uuid.NameSpaceURL, []byte("agent-again=1")).String())
		require.Empty(t, read[[]*catalog.Token](t, c.cluster, &catalog.TokensQuery{Secret: replaced}), id)
	}
}

func TestRestoreKeepsOnlyWhatTheClusterIssued(t *testing.T) {
	t.Parallel()
	secure := Credentials{Agent: begins("agent"), Cluster: begins("operator")}
	foreign := []string{"operator-staging", "agent-tester", "agent-same=staging"}
	own := []string{"operator", "agent-same", "agent-other"}
	staging := withTokens(t, "S", foreign...)
	staging.restore(t, staging.save(t), secure, foreign...) // that gives its tokens higher indexes than all in A
	wrong := staging.save(t)

	t.Run("writes come during each restore", func(t *testing.T) {
		c := withTokens(t, "A", own...)
		backup := c.save(t)
		c.issue(t, "agent-late")
		c.fail = func(*wire.Request) *wire.Response { c.put("key", "value"); return nil }
		c.restore(t, wrong, secure, "operator", "agent-same", "agent-other", "agent-late",
			"operator-staging", "agent-tester")
		c.revoke(t, "agent-other")
		for range 3 {
			c.restore(t, backup, secure, "operator", "agent-same", "agent-late")
		}
	})
	t.Run("concord.3 has made the mistake", func(t *testing.T) {
		c := withTokens(t, "A", own...)
		backup := c.save(t)
		c.restore(t, wrong, Credentials{}, foreign...)
		require.Regexp(t, `"operator-staging" .*: it was not kept`, c.restore(t, backup, secure, own...))
	})
	t.Run("an older backup revokes nobody", func(t *testing.T) {
		lost := withTokens(t, "A", "operator")
		older := lost.save(t)
		lost.issue(t, "agent-late")
		c := withTokens(t, "B", "operator-new")
		all := []string{"operator", "operator-new", "agent-late"}
		c.restore(t, lost.save(t), secure, all...)
		rebuilt := c.save(t)
		require.Regexp(t, `"agent-late" .*: it was not kept`, c.restore(t, older, secure, all[:2]...))
		require.Regexp(t, `"agent-late" .*cannot tell why`, c.restore(t, rebuilt, secure, all...))
	})
	t.Run("the servers tell no epoch", func(t *testing.T) {
		c := withTokens(t, "A", "operator")
		backup := c.save(t)
		c.issue(t, "operator-doubtful")
		c.fail = func(req *wire.Request) *wire.Response {
			resp := (*wire.Response)(nil)
			if req.Read != nil {
				resp = c.carry(req)
				resp.Answer.Epoch = catalog.Epoch{}
			}
			return resp
		}
		require.Regexp(t, `"operator-doubtful" .*: it was not kept`, c.restore(t, backup, secure, "operator"))
	})
}

// If only agents have tokens, somebody has to be able to make a management token.
func TestKeptAgentsLeaveTheBootstrapOpen(t *testing.T) {
	t.Parallel()
	c := withTokens(t, "A", "agent")
	c.restore(t, withTokens(t, "B").save(t), Credentials{Cluster: begins("agent")}, "agent")
	require.Empty(t, c.do(&catalog.BootstrapACL{Token: catalog.Token{AccessorID: uuid.NewString(),
		SecretID: uuid.NewString()}}).Err)
}

// Without the ledger, a second restore cannot tell whether the first one has dropped a token.
func TestRestoreListsDoubtfulTokens(t *testing.T) {
	t.Parallel()
	all := []string{"kept"}
	for i := range maxNamed + 2 {
		all = append(all, fmt.Sprint("app-", i))
	}
	c, rebuilt := withTokens(t, "A", all...), withTokens(t, "B")
	backup := c.save(t)
	require.Equal(t, "[] [] [] []", rebuilt.restore(t, backup, Credentials{}, all...), "a new cluster has revoked nothing")
	c.restore(t, backup, Credentials{}, all...)
	for _, c := range []withID{c, rebuilt} {
		for _, name := range all[1:] {
			c.revoke(t, name)
		}
		c.issue(t, "app-0=with another secret")
		report := c.restore(t, backup, Credentials{}, all...)
		require.Regexp(t, `(?s)102 ACLToken.*cannot tell why.*and 2 more`, report)
		for _, name := range all[1:] {
			require.Contains(t, report, uuid.NewSHA1(uuid.NameSpaceDNS, []byte(name)).String())
			require.NotContains(t, report, uuid.NewSHA1(uuid.NameSpaceURL, []byte(name)).String())
		}
		require.Equal(t, "[] [] [] []", c.restore(t, backup, Credentials{}, all...))
	}
}

// A restore takes long enough for an operator to revoke a token meanwhile. Without the ledger it can only report that.
func TestRestoreListsTokensThatWereRevokedMeanwhile(t *testing.T) {
	t.Parallel()
	all := []string{"app-kept", "app-revoked", "agent-revoked"}
	c := withTokens(t, "A", all...)
	backup := c.save(t)
	c.lose = func(req *wire.Request) *wire.Response {
		if step, _ := wire.DecodeRestore(req.Command); step.Step == wire.RestoreChunk {
			c.lose = nil
			c.revoke(t, "app-revoked")
			c.revoke(t, "agent-revoked")
		}
		return nil
	}
	report := c.restore(t, backup, Credentials{Agent: begins("agent")}, all...)
	require.Regexp(t, `"app-revoked" .*: it had been deleted`, report)
	require.Regexp(t, `"agent-revoked" .*: it had been deleted`, report)
	require.NotContains(t, report, "app-kept")
}

func TestRestoreFailsIfItCannotReadTheTokensAgain(t *testing.T) {
	t.Parallel()
	c := withTokens(t, "A", "kept", "revoked")
	backup := c.save(t)
	c.revoke(t, "revoked")
	sent := false
	c.fail = func(req *wire.Request) *wire.Response {
		step, _ := wire.DecodeRestore(req.Command)
		if sent = sent || step.Step == wire.RestoreChunk; sent && req.Read != nil {
			return &wire.Response{Code: wire.Busy, Err: "busy"}
		}
		return nil
	}
	s := c.load(t, backup, Credentials{})
	defer s.Close()
	require.ErrorContains(t, s.Restore(t.Context(), c), "read the tokens again: busy")
}

func TestRestoreUnderWritesHasAllSafeguards(t *testing.T) {
	t.Parallel()
	c := withTokens(t, "A", "agent-old", "app-revoked")
	exclude := func(prefixes string) {
		write := &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "history", Name: "global",
			Text: `{"Kind":"history","ExcludePrefixes":[` + prefixes + `]}`}}
		require.NoError(t, catalog.Prepare(write))
		require.Empty(t, c.do(write).Err)
	}
	exclude("")
	c.fill(8, 150<<10)
	backup := c.save(t)
	exclude(`"secrets/"`)
	c.revoke(t, "app-revoked")
	c.issue(t, "agent-new")
	c.beBusy(func() { c.put("key", "value") })
	s := c.load(t, backup, Credentials{Agent: begins("agent")})
	defer s.Close()
	require.NoError(t, s.Restore(t.Context(), c))
	require.ElementsMatch(t, []string{"agent-old", "agent-new"}, c.tokens(t))
	require.Contains(t, fmt.Sprint(s.Revoked), "app-revoked")
	require.Contains(t, read[[]*catalog.ConfigEntry](t, c.cluster, &catalog.ConfigEntriesQuery{})[0].Text, "secrets/")
}
