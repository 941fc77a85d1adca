package archive

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/wire"
)

// withID is a cluster that tells its ID, and fails to if that is empty.
type withID struct {
	*cluster
	id string
}

func (c withID) Do(ctx context.Context, req *wire.Request) *wire.Response {
	switch _, asks := req.Procedure.(*wire.Peers); {
	case !asks:
		return c.cluster.Do(ctx, req)
	case c.id == "":
		return &wire.Response{Code: wire.Busy, Err: "busy"}
	}
	return &wire.Response{Reply: &wire.Reply{Cluster: c.id}}
}

// withTokens returns a cluster with tokens that are given as NAME or NAME=VERSION. All of it decides the secret.
func withTokens(t *testing.T, id string, tokens ...string) withID {
	c := withID{newCluster(t), id}
	for _, token := range tokens {
		name, _, _ := strings.Cut(token, "=")
		require.Empty(t, c.do(&catalog.WriteToken{Create: true, Token: catalog.Token{Description: token,
			AccessorID: uuid.NewSHA1(uuid.NameSpaceDNS, []byte(name)).String(),
			SecretID:   uuid.NewSHA1(uuid.NameSpaceURL, []byte(token)).String()}}).Err)
	}
	return c
}

func TestRestoreKeepsCredentials(t *testing.T) {
	t.Parallel()
	begins := func(prefix string) func(*catalog.Token) bool {
		return func(t *catalog.Token) bool { return strings.HasPrefix(t.Description, prefix) }
	}
	source := withTokens(t, "A", "agent-both", "agent-gone", "agent-again=1", "operator-old", "app-old")
	saved, err := Save(t.Context(), source, wire.Default, t.TempDir())
	require.NoError(t, err)
	defer saved.Close()
	var file bytes.Buffer
	require.NoError(t, saved.Write(&file))

	present := []string{"agent-both", "agent-late", "agent-again=2", "operator-new", "app-new"}
	always := []string{"agent-both", "agent-late", "agent-again=2", "operator-new", "operator-old", "app-old"}
	withGone := append([]string{"agent-gone"}, always...)
	// The cluster itself, its recovery, a new one, a new one in its pool, and one that does not answer.
	for id, want := range map[string][]string{"A": always, "B/A": always, "B": withGone, "B+A": withGone, "": present} {
		c := withTokens(t, id, present...)
		s, err := Load(bytes.NewReader(file.Bytes()), t.TempDir())
		require.NoError(t, err)
		s.Credentials = &Credentials{OfAgent: begins("agent"), OfCluster: begins("operator")}
		require.Equal(t, id == "", s.Restore(t.Context(), c) != nil, id)
		require.NoError(t, s.Close())
		var got []string
		for _, token := range read[[]*catalog.Token](t, c.cluster, &catalog.TokensQuery{}) {
			got = append(got, token.Description)
		}
		require.ElementsMatch(t, want, got, id)
		replaced := catalog.Fingerprint(uuid.NewSHA1(uuid.NameSpaceURL, []byte("agent-again=1")).String())
		require.Empty(t, read[[]*catalog.Token](t, c.cluster, &catalog.TokensQuery{Secret: replaced}), id)
	}

	s, err := Load(&file, t.TempDir())
	require.NoError(t, err)
	defer s.Close()
	s.Credentials = &Credentials{OfAgent: begins("agent"), OfCluster: begins("operator"), Optional: true}
	silent := withTokens(t, "", present...)
	require.NoError(t, s.Restore(t.Context(), silent))
	require.Len(t, read[[]*catalog.Token](t, silent.cluster, &catalog.TokensQuery{Secret: catalog.Fingerprint(
		uuid.NewSHA1(uuid.NameSpaceURL, []byte("app-old")).String())}), 1)
	require.Contains(t, s.Replaced[0].String(), "could not be read")
}
