package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/level"
)

// withWorker returns a state in which the session idA holds app/worker, and would delete that key at its end.
func withWorker(t *testing.T) (*recorded, Moment) {
	s := newRecorded(t)
	s.do(node("n"))
	for _, id := range []string{idA, idB} {
		s.do(&CreateSession{Session{ID: id, Node: "n", Behavior: BehaviorDelete}})
	}
	s.set("app/plain", "old")
	require.True(t, s.do(&KVWrite{Op: KVLock, Key: "app/worker", Value: []byte("old"), Session: idA}).OK)
	return s, Moment{Index: s.index}
}

var appTree = KeyScope{"app/", true}

func TestRevertOfTreeSkipsKeysThatEndedWithTheirSession(t *testing.T) {
	t.Parallel()
	write := func(op KVOp, name, session string) Command {
		return &KVWrite{Op: op, Key: "app/" + name, Value: []byte("new"), Session: session}
	}
	endA, endB := &DestroySession{idA}, &DestroySession{idB}
	skipped := []RevertedKey{{"app/worker", "skip"}}
	for name, c := range map[string]struct {
		since []Command
		want  []RevertedKey
	}{
		"its session has ended":  {[]Command{endA}, skipped},
		"its node has gone":      {[]Command{&Deregister{Node: "n"}}, skipped},
		"it was written before":  {[]Command{write(KVLock, "worker", idA), endA}, skipped},
		"it came and went after": {[]Command{write(KVLock, "worker", idA), endA, write(KVSet, "worker", ""), write(KVDelete, "worker", "")}, skipped},
		"its holder came back":   {[]Command{write(KVDelete, "worker", ""), write(KVLock, "worker", idB), endB}, skipped},
		"it was locked later":    {[]Command{write(KVLock, "plain", idB), endB}, []RevertedKey{{"app/plain", "skip"}}},
		"it was created later":   {[]Command{write(KVLock, "late", idB), endB}, []RevertedKey{}},
		"it exists again":        {[]Command{endA, write(KVSet, "worker", "")}, []RevertedKey{{"app/worker", "update"}}},
		"a client deleted it, and a later key had its name": {
			[]Command{write(KVDelete, "plain", ""), write(KVLock, "plain", idB), endB}, []RevertedKey{{"app/plain", "create"}}},
		"a client changed and deleted it, and a later key had its name": {[]Command{write(KVSet, "plain", ""),
			write(KVDelete, "plain", ""), write(KVLock, "plain", idB), endB}, []RevertedKey{{"app/plain", "create"}}},
	} {
		t.Run(name, func(t *testing.T) {
			s, at := withWorker(t)
			for _, cmd := range c.since {
				require.True(t, s.do(cmd).OK, "%+v", cmd)
			}
			revert := RevertKeys{Scope: appTree, At: at}
			scanned, _, _ := s.try(Origin{}, &revert)
			located, _, _ := s.try(Origin{Rows: s.rehearse(&revert).Rows}, &revert)
			require.Equal(t, scanned, located)
			out := s.revert(revert)
			require.Equal(t, c.want, out.Keys)
			require.Equal(t, out.Skipped, out.Ended)
			for _, k := range out.Keys {
				require.Equal(t, k.Op == "skip", s.run(t, &KVGetQuery{Key: k.Key}).Value.(*DirEntry) == nil)
			}
		})
	}
}

func TestRevertOfOneKeyRestoresItAfterItsSession(t *testing.T) {
	t.Parallel()
	s, _ := withWorker(t)
	ended := s.do(&DestroySession{idA}).Index
	out := s.revert(RevertKeys{Scope: appTree, Undo: ended})
	require.Equal(t, []uint64{0, 1, 1}, []uint64{out.Created, out.Skipped, out.Ended})
	require.EqualValues(t, 1, s.revert(RevertKeys{Scope: KeyScope{Key: "app/worker"}, At: Moment{Index: out.At}}).Created)
	require.Equal(t, []string{"app/plain=old/0", "app/worker=old/0"}, values(s.keys("app/")))
}

// Servers of concord.6 bring the key back, and all servers must reach the same state.
func TestRevertSkipsNoEndedKeyBeforeTheUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	s, at := withWorker(t)
	s.do(&DestroySession{idA})
	s.format = level.Concord5
	result := s.do(&RevertKeys{Scope: appTree, At: at})
	require.Equal(t, []RevertedKey{{"app/worker", "create"}}, result.Record.Value.(*Reverted).Keys)
}
