package duty

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

var firstEpoch, secondEpoch = catalog.Epoch{Cluster: 1}, catalog.Epoch{Cluster: 1, Restore: 1}

// aclsAt is the response of a primary datacenter that has no policies, and has applied its log up to index 100.
func aclsAt(epoch catalog.Epoch, index uint64) *wire.Response {
	return &wire.Response{Applied: 100, Answer: &catalog.Answer{Value: &catalog.ACLChanges{}, Epoch: epoch, Index: index}}
}

// replicating returns the leader of a secondary datacenter that has replicated the ACLs up to index 10.
func replicating(epoch catalog.Epoch) (*fake, *ACLReplica) {
	f, l := newFake(Config{Primary: "dc1", ReplicatesACLs: true})
	f.ACLReplica.Lead(l)
	f.tick(f.ACLReplica, aclsAt(epoch, 10), &catalog.ACLChanges{})
	return f, f.ACLReplica
}

func TestReplicaComparesAgainIfThePrimaryWentBack(t *testing.T) {
	t.Parallel()
	behind := aclsAt(firstEpoch, 10)
	behind.Applied = 9
	for name, x := range map[string]struct {
		resp  *wire.Response
		since uint64
	}{
		"no change": {aclsAt(firstEpoch, 10), 10}, "a server without epochs": {aclsAt(catalog.Epoch{}, 10), 10},
		"a lower index": {aclsAt(firstEpoch, 9), 0}, "a shorter log": {behind, 0},
	} {
		f, r := replicating(firstEpoch)
		f.tick(r, x.resp)
		require.Empty(t, f.proposals, name)
		f.tick(r, x.resp)
		require.Equal(t, x.since, r.Status().Index, name)
		f.tick(r)
		require.Equal(t, x.since, f.reads[0].Read.Query.(*catalog.ACLChangesQuery).Since, name)
	}
}

func TestReplicaBacksOffUntilThereIsNews(t *testing.T) {
	t.Parallel()
	for _, news := range []func(*Set){(*Set).OnPrimaryFound, (*Set).OnRestore} {
		f, r := replicating(firstEpoch)
		for _, pause := range []time.Duration{250, 500, 1000, 2000, 4000, 5000, 5000} {
			f.tick(r, busy)
			require.Equal(t, f.now+pause*time.Millisecond, r.Deadline())
		}
		news(f.Set)
		require.Equal(t, f.now, r.Deadline())
	}
}

func TestReplicaDoesNotSkipARefusedWrite(t *testing.T) {
	t.Parallel()
	f, r := replicating(firstEpoch)
	f.tick(r, aclsAt(firstEpoch, 11))
	f.OnRestore()
	require.Equal(t, never, r.Deadline(), "a comparison waits for the write")
	f.decide(&wire.Response{Result: &catalog.Result{Err: "refused"}})
	require.Equal(t, "refused", r.Status().Error)
	require.Greater(t, r.Deadline(), f.now)
}

func TestReplicaWritesNothingFromADamagedPage(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{ReplicatesACLs: true, ReplicatesTokens: true})
	f.ACLReplica.Lead(l)
	f.tick(f.ACLReplica, &catalog.SnapshotPage{Records: []byte{0xff}})
	require.Empty(t, f.proposals)
	require.NotEmpty(t, f.ACLReplica.Status().Error)
}

func TestRestoreOfThePrimaryDuringAnOutageRechecksTokens(t *testing.T) {
	t.Parallel()
	for _, epoch := range []catalog.Epoch{firstEpoch, secondEpoch} {
		f, r := replicating(firstEpoch)
		f.tick(r, busy)
		f.tick(r, aclsAt(epoch, 10), &catalog.ACLChanges{})
		require.Equal(t, epoch == secondEpoch, f.forgotRefusals)
	}
}

func TestEntriesAreComparedAgainAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	f, l := newFake(Config{ReplicatesEntries: true})
	f.EntryReplica.Lead(l)
	none := &wire.Response{Answer: &catalog.Answer{Value: &catalog.ConfigChanges{}, Index: 10}}
	f.tick(f.EntryReplica, none, none)
	f.knownToAll = 7
	f.tick(f.EntryReplica)
	require.Equal(t, &catalog.ConfigChangesQuery{Knows: 7}, f.reads[0].Read.Query)
}

func TestTokensAreCachedWhileReplicationIsDenied(t *testing.T) {
	t.Parallel()
	f, r := replicating(firstEpoch)
	for range 2 {
		f.forgotRefusals = false
		f.tick(r, denied)
		require.Equal(t, f.now, f.TokenCache.Deadline())
		require.True(t, f.forgotRefusals)
		f.tick(r, busy)
		require.True(t, f.TokenCache.InUse(), "an outage says nothing about the token")
		f.tick(r, aclsAt(firstEpoch, 10), &catalog.ACLChanges{})
		f.tick(f.TokenCache)
		require.Empty(t, f.reads)
	}
	f.tick(r)
	f.term++
	f.answer(denied)
	require.False(t, f.TokenCache.InUse(), "that response was for an earlier term")
}

func TestTokensAreCachedWithoutAReplicationToken(t *testing.T) {
	t.Parallel()
	for token, cached := range map[string]bool{"": true, catalog.Fingerprint(""): true, "replication": false} {
		for _, secondary := range []bool{false, true} {
			f, l := newFake(Config{ReplicatesACLs: secondary})
			f.token = token
			require.Equal(t, cached && secondary, f.TokenCache.InUse(), "at a follower")
			f.ACLReplica.Lead(l)
			require.Equal(t, cached && secondary, f.TokenCache.InUse())
		}
	}
}

// To read all tokens after each change would cost too much.
func TestChangeWithoutAnEpochIsComparedUnlessTokensAreReplicated(t *testing.T) {
	t.Parallel()
	for _, withTokens := range []bool{false, true} {
		f, r := replicating(catalog.Epoch{})
		f.Config.ReplicatesTokens = withTokens
		f.tick(r, aclsAt(catalog.Epoch{}, 11))
		require.Equal(t, withTokens, len(f.proposals) == 1)
		require.Equal(t, withTokens, len(f.reads) == 0)
	}
}
