package archive

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/agent/wire"
)

// TestNoRestoreRevivesARevokedToken draws histories of one cluster, which may restore any of its own snapshots and those
// of another cluster. A token of a snapshot must be valid afterwards exactly if nobody has revoked it here.
func TestNoRestoreRevivesARevokedToken(t *testing.T) {
	t.Parallel()
	type snapshot struct {
		file   []byte
		tokens []string
	}
	foreign := snapshot{withTokens(t, "S", "staging-1", "staging-2").save(t), []string{"staging-1", "staging-2"}}
	rapid.Check(t, func(r *rapid.T) {
		c := withTokens(t, "A")
		c.finishUpgrade()
		valid, revoked, saved := map[string]bool{}, map[string]bool{}, []snapshot{foreign}
		revoke := func() {
			if len(valid) > 0 {
				name := rapid.SampledFrom(slices.Sorted(maps.Keys(valid))).Draw(r, "token")
				c.revoke(t, name)
				delete(valid, name)
				revoked[name] = true
			}
		}
		for step, action := range rapid.SliceOfN(rapid.IntRange(0, 4), 4, 12).Draw(r, "actions") {
			switch action {
			case 0:
				name := fmt.Sprint("token-", step)
				c.issue(t, name)
				valid[name] = true
			case 1:
				revoke()
			case 2:
				saved = append(saved, snapshot{c.save(t), slices.Sorted(maps.Keys(valid))})
			default:
				from := saved[rapid.IntRange(0, len(saved)-1).Draw(r, "snapshot")]
				if names := slices.Sorted(maps.Keys(valid)); action == 4 && len(names) > 0 { // just before the last step
					revoked[names[0]] = true
					c.fail = func(req *wire.Request) *wire.Response {
						if s, _ := wire.DecodeRestore(req.Command); s.Step == wire.RestoreEnd {
							c.revoke(t, names[0])
						}
						return nil
					}
				}
				want := slices.DeleteFunc(slices.Clone(from.tokens), func(name string) bool { return revoked[name] })
				require.NotContains(r, c.restore(t, from.file, Credentials{}, want...), "cannot tell")
				c.fail, valid = nil, map[string]bool{}
				for _, name := range want {
					valid[name] = true
				}
			}
		}
	})
}

func TestARebuiltClusterKnowsWhatItsSnapshotHadRevoked(t *testing.T) {
	t.Parallel()
	lost := withTokens(t, "A", "kept", "revoked")
	older := lost.save(t)
	lost.revoke(t, "revoked")
	newer := lost.save(t)
	lost.issue(t, "late")
	c := withTokens(t, "B")
	c.finishUpgrade()
	c.restore(t, newer, Credentials{}, "kept")
	require.Contains(t, c.restore(t, older, Credentials{}, "kept"), errTokenRevoked.Error())
	require.NotContains(t, c.restore(t, lost.save(t), Credentials{}, "kept", "late"), "late")
	lost.issue(t, "brief")
	between := lost.save(t)
	lost.revoke(t, "brief")
	c.restore(t, lost.save(t), Credentials{}, "kept", "late")
	require.Contains(t, c.restore(t, between, Credentials{}, "kept", "late"), errTokenRevoked.Error())
}

func TestAClusterThatWasRolledBackHasNotRevokedItsLaterTokens(t *testing.T) {
	t.Parallel()
	later := withTokens(t, "A", "early")
	later.fill(5, 1)
	later.issue(t, "late")
	withTokens(t, "A", "early").restore(t, later.save(t), Credentials{}, "early", "late")
}
