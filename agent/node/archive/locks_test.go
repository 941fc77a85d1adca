package archive

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
)

// lockStory plays the life of the key "k". The sessions a to d have lock-delays of 1 to 4 seconds, and d deletes its
// keys. Each is created when it first locks.
type lockStory struct {
	*cluster
	t        *testing.T
	format   uint8
	archives [][]byte
	highest  uint64 // of the tokens in this cluster
}

func (c *cluster) setFormat(format uint8) {
	c.carry(&wire.Request{Command: wire.AppendLevels(nil, &wire.Levels{Allowed: format, Final: true})})
}

func storySession(name string) string { return name + "0000000-0000-4000-8000-000000000000" }

func (s *lockStory) play(steps string) {
	for step := range strings.FieldsSeq(steps) {
		switch verb, arg, _ := strings.Cut(step, ":"); verb {
		case "new":
			s.cluster, s.highest = newCluster(s.t), 0
			s.setFormat(s.format)
		case "finish":
			s.setFormat(level.Concord5)
		case "lock":
			s.lock("k", arg)
		case "other":
			s.lock("other", arg)
		case "unlock":
			require.True(s.t, s.do(&catalog.KVWrite{Op: catalog.KVUnlock, Key: "k", Session: storySession(arg)}).OK)
		case "end":
			s.do(&catalog.DestroySession{ID: storySession(arg)})
		case "wait":
			for _, d := range s.delays() {
				s.do(&catalog.EndLockDelays{Delays: []catalog.LockDelay{*d}})
			}
		case "put": // as kv import and a revert do
			s.put("k", "written")
		case "ttl":
			s.do(&catalog.WriteWithTTL{Write: catalog.KVWrite{Op: catalog.KVSet, Key: "k"}, TTL: time.Hour})
		case "delete":
			s.do(&catalog.KVWrite{Op: catalog.KVDelete, Key: "k"})
		case "clear":
			s.do(&catalog.KVWrite{Op: catalog.KVDeleteTree})
		case "save":
			s.archives = append(s.archives, save(s.t, s.cluster, ""))
		case "restore":
			_, err := restoreFrom(s.t.Context(), s.cluster, bytes.NewReader(s.archives[arg[0]-'0']), "")
			require.NoError(s.t, err)
		default:
			s.t.Fatalf("unknown step %s", step)
		}
		if e := s.entry(); e != nil {
			s.highest = max(s.highest, e.LockIndex)
		}
	}
}

func (s *lockStory) lock(key, name string) {
	session := catalog.Session{ID: storySession(name), Node: "n", Behavior: catalog.BehaviorRelease,
		LockDelay: time.Duration(name[0]-'a'+1) * time.Second}
	if name == "d" {
		session.Behavior = catalog.BehaviorDelete
	}
	s.do(&catalog.Register{Node: "n", Address: "192.0.2.1"})
	s.do(&catalog.CreateSession{Session: session})
	r := s.do(&catalog.KVWrite{Op: catalog.KVLock, Key: key, Session: session.ID})
	if require.True(s.t, r.OK); key == "k" {
		require.Greater(s.t, r.LockIndex, s.highest)
	}
}

func (s *lockStory) entry() *catalog.DirEntry {
	return read[*catalog.DirEntry](s.t, s.cluster, &catalog.KVGetQuery{Key: "k"})
}

func (s *lockStory) delays() []*catalog.LockDelay {
	return read[[]*catalog.LockDelay](s.t, s.cluster, &catalog.LockDelaysQuery{})
}

// outcome has the key's holder and token, and its lock-delay.
func (s *lockStory) outcome() string {
	text := "free"
	if e := s.entry(); e == nil {
		text = "absent"
	} else if e.Session != "" {
		text = fmt.Sprintf("%.1s %d", e.Session, e.LockIndex)
	}
	for _, d := range s.delays() {
		if d.Key == "k" {
			text += ", " + d.Delay.String()
		}
	}
	return text
}

func playLocks(t *testing.T, format uint8, steps string) *lockStory {
	s := &lockStory{t: t, format: format}
	s.play("new " + steps)
	return s
}

func TestRestoreLooksAtBothLocks(t *testing.T) {
	t.Parallel()
	for steps, want := range map[string]string{
		// The archive has no holder.
		"save lock:a restore:0":                   "absent, 1s",
		"save lock:a end:a restore:0":             "absent, 1s",
		"put save lock:a unlock:a restore:0":      "free",
		"lock:a unlock:a save lock:a restore:0":   "free, 1s",
		"lock:b end:b save restore:0":             "free, 2s",
		"lock:b end:b save wait lock:a restore:0": "free, 1s",
		// Both states have the same one.
		"lock:a save restore:0 restore:0":                       "a 1",
		"lock:d save unlock:d lock:b unlock:b lock:d restore:0": "d 3",
		// The archive's holder has lost the key.
		"lock:a save unlock:a restore:0":                   "free, 1s",
		"lock:a save end:a wait restore:0":                 "free, 1s",
		"lock:a save delete restore:0":                     "free, 1s",
		"lock:a save clear put restore:0":                  "free, 1s",
		"lock:a save unlock:a lock:b restore:0":            "free, 2s",
		"lock:b save unlock:b lock:a restore:0":            "free, 2s",
		"lock:a other:b save unlock:a lock:b restore:0":    "free, 2s",
		"lock:a save unlock:a lock:b end:b restore:0":      "free, 2s",
		"lock:a save unlock:a lock:d end:d wait restore:0": "free, 1s",
		"lock:d save unlock:d lock:a restore:0":            "absent, 4s",
		// An earlier restore has removed the traces of that.
		"lock:a save unlock:a lock:b restore:0 restore:0":                              "free, 2s",
		"lock:a save unlock:a lock:b save restore:0 wait restore:1":                    "free, 2s",
		"save lock:a save unlock:a lock:b restore:0 wait restore:0 restore:1":          "free, 1s",
		"save lock:a save unlock:a lock:b save new restore:2 restore:0 wait restore:1": "free, 1s",
		// The archive is of another cluster.
		"lock:d save new restore:0 restore:0":                       "d 1",
		"lock:a save new put clear restore:0":                       "a 1",
		"lock:a save new other:b restore:0":                         "a 1",
		"other:b save lock:a save new restore:0 restore:1":          "a 1",
		"lock:a unlock:a lock:a save new lock:b restore:0":          "free, 2s",
		"lock:a unlock:a lock:a save new lock:b end:b restore:0":    "free, 2s",
		"lock:a unlock:a lock:a save new lock:b unlock:b restore:0": "a 2",
		"lock:a save new lock:b unlock:b restore:0":                 "free, 1s",
	} {
		t.Run(steps, func(t *testing.T) {
			s := playLocks(t, level.Concord5, steps)
			require.Equal(t, want, s.outcome())
			if e := s.entry(); e != nil && e.Session != "" {
				s.play("unlock:" + e.Session[:1])
			}
			s.play("wait lock:c end:a end:b end:d")
			require.Equal(t, fmt.Sprint("c ", s.highest), s.outcome(), "former holders have no claim left")
		})
	}
}

// A server of concord.4 may apply the same entry, and must reach the same state.
func TestRestoreFreesNoLockUntilTheUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	for steps, want := range map[string]string{
		"lock:b save unlock:b lock:a restore:0":                            "b 1, 1s",
		"lock:b save unlock:b lock:a finish restore:0":                     "free, 2s",
		"finish lock:b save new lock:a restore:0":                          "b 1, 1s",
		"save lock:b save unlock:b lock:a restore:0 wait finish restore:1": "free, 2s",
	} {
		require.Equal(t, want, playLocks(t, level.Concord4, steps).outcome(), steps)
	}
}

func TestFreedKeyKeepsItsTTL(t *testing.T) {
	t.Parallel()
	s := playLocks(t, level.Concord5, "lock:a ttl save unlock:a restore:0")
	require.Equal(t, "free, 1s", s.outcome())
	ttls := read[[]*catalog.KeyTTL](t, s.cluster, &catalog.KeyTTLsQuery{})
	s.do(&catalog.EndKeys{Keys: []catalog.KeyTTL{*ttls[0]}})
	require.Nil(t, s.entry())
}

func TestLocksInAnArchiveOfConsul(t *testing.T) {
	t.Parallel()
	s, q := playLocks(t, level.Concord5, ""), &catalog.KVGetQuery{Key: "locks/held"}
	restoreFile(t, s.cluster, consul1_22)
	restoreFile(t, s.cluster, consul1_22)
	saved := read[*catalog.DirEntry](t, s.cluster, q)
	require.True(t, s.do(&catalog.KVWrite{Op: catalog.KVUnlock, Key: q.Key, Session: saved.Session}).OK, "it was kept")
	s.lock(q.Key, "a")
	restoreFile(t, s.cluster, consul1_22)
	freed := read[*catalog.DirEntry](t, s.cluster, q)
	require.Empty(t, freed.Session)
	require.Equal(t, saved.Value, freed.Value)
	require.Greater(t, freed.ModifyIndex, saved.ModifyIndex, "a check-and-set must notice")
}
