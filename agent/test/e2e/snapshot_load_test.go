//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/archive"
	"concord/agent/test/testcluster"
	"concord/internal/test/tier"
)

// keyVersion is what one write has made of a key.
type keyVersion struct {
	Value       string
	ModifyIndex uint64
	HasTTL      bool
}

// keyWriters overwrite the keys below "busy/", four times in five with a TTL, and remember each acknowledged write.
type keyWriters struct {
	mu       sync.Mutex
	versions map[string][]keyVersion
	// stop waits for the last write, and logs the rate that was reached.
	stop func()
}

func startKeyWriters(t *testing.T, p *testcluster.Agent, perSecond int) *keyWriters {
	const clients, keysOfEach = 16, 12
	w := &keyWriters{versions: map[string][]keyVersion{}}
	turns, done, begun := make(chan int), make(chan struct{}), time.Now()
	var group sync.WaitGroup
	var failed sync.Once
	for client := range clients {
		group.Go(func() {
			for n := range turns {
				if err := w.write(p, fmt.Sprint("busy/", client, "/", n%keysOfEach), n); err != nil {
					failed.Do(func() { t.Error(err) })
				}
			}
		})
	}
	group.Go(func() {
		defer close(turns)
		for n := 0; ; n++ {
			select {
			case <-time.After(time.Until(begun.Add(time.Duration(n) * time.Second / time.Duration(perSecond)))):
				turns <- n
			case <-done:
				t.Logf("%.0f writes a second", float64(n)/time.Since(begun).Seconds())
				return
			}
		}
	})
	w.stop = sync.OnceFunc(func() { close(done); group.Wait() })
	t.Cleanup(w.stop)
	return w
}

// write learns the index of its write by a read, because only one client writes the key.
func (w *keyWriters) write(p *testcluster.Agent, key string, n int) error {
	v, path := keyVersion{Value: fmt.Sprint(n), HasTTL: n%5 != 0}, "/v1/kv/"+key
	if v.HasTTL {
		path += "?ttl=24h"
	}
	status, _, body, err := p.Try("PUT", path, v.Value)
	if err != nil || status != 200 {
		return fmt.Errorf("write %s: %d %s %v", key, status, body, err)
	}
	status, _, body, err = p.Try("GET", "/v1/kv/"+key, nil)
	if err == nil && status == 404 { // a restore has removed it
		return nil
	}
	var read []struct{ ModifyIndex uint64 }
	if err != nil || json.Unmarshal(body, &read) != nil || len(read) != 1 {
		return fmt.Errorf("read %s: %d %s %v", key, status, body, err)
	}
	v.ModifyIndex = read[0].ModifyIndex
	w.mu.Lock()
	defer w.mu.Unlock()
	w.versions[key] = append(w.versions[key], v)
	return nil
}

// at returns the keys as they were at an index. Call it after stop.
func (w *keyWriters) at(index uint64) map[string]keyVersion {
	all := map[string]keyVersion{}
	for key, versions := range w.versions {
		for _, v := range versions {
			if v.ModifyIndex <= index && v.ModifyIndex > all[key].ModifyIndex {
				all[key] = v
			}
		}
	}
	return all
}

// busyKeysOf returns the index of a snapshot, its keys below "busy/", and the number of its other keys.
func busyKeysOf(t *testing.T, file string) (index uint64, busy map[string]keyVersion, others int) {
	f, err := os.Open(file)
	require.NoError(t, err)
	defer f.Close()
	busy = map[string]keyVersion{}
	meta, err := archive.Read(f, func(r archive.Record) error {
		e, err := r.Entry()
		if e != nil && strings.HasPrefix(e.Key, "busy/") {
			busy[e.Key] = keyVersion{string(e.Value), e.ModifyIndex, r.Ignored() != ""}
		} else if e != nil {
			others++
		}
		return err
	})
	require.NoError(t, err)
	return meta.Index, busy, others
}

// TestSnapshotsUnderLoad saves and restores at the leader of three servers that take 500 writes a second. The search tier
// has the full number of rounds.
func TestSnapshotsUnderLoad(t *testing.T) {
	t.Parallel()
	const quietKeys = 40 // of 32 KiB, so that a snapshot has several pages
	saves, restores, root := tier.Size(6, 100), tier.Size(3, 30), testcluster.FixedID("root")
	acl := map[string]any{"enabled": true, "tokens": map[string]any{"initial_management": root}}
	c := testcluster.StartClusterOf(t, testcluster.Program(t), map[string]any{"acl": acl})
	other := testcluster.NewAgent(t, "other", map[string]any{"server": true, "bootstrap_expect": 1, "acl": acl,
		"performance": map[string]any{"raft_multiplier": 1}})
	other.Start()
	leader, _ := c.Leader(c.Servers...)
	leader, other = leader.As(root), other.As(root)
	for i := range quietKeys {
		leader.Must("PUT", fmt.Sprint("/v1/kv/quiet/", i), strings.Repeat("x", 32<<10))
	}
	var revoked struct{ AccessorID string }
	require.NoError(t, json.Unmarshal(leader.Must("PUT", "/v1/acl/token", "{}"), &revoked))

	writers, dir := startKeyWriters(t, leader, 500), t.TempDir()
	var files []string
	for i := range saves {
		files = append(files, filepath.Join(dir, fmt.Sprint(i, ".snap")))
		mustRun(t, leader, "snapshot", "save", files[i])
	}
	writers.stop()
	other.WaitForLeader()
	for _, file := range files {
		mustRun(t, other, "snapshot", "restore", file)
		mustRun(t, other, "snapshot", "save", file+".again")
		index, saved, _ := busyKeysOf(t, file)
		_, restored, quiet := busyKeysOf(t, file+".again")
		require.Equal(t, writers.at(index), saved, file)
		require.Equal(t, saved, restored, file)
		require.Equal(t, quietKeys, quiet, file)
	}

	writers = startKeyWriters(t, leader, 500)
	for i := range restores {
		require.Regexp(t, "^Restored snapshot\nThe servers keep the replaced state", mustRun(t, leader, "snapshot", "restore", files[i]))
	}
	leader.Must("DELETE", "/v1/acl/token/"+revoked.AccessorID, nil)
	leader.Must("PUT", "/v1/config", map[string]any{"Kind": "history", "ExcludePrefixes": []string{"secrets/"}})
	require.Contains(t, mustRun(t, leader, "snapshot", "restore", files[0]), revoked.AccessorID)
	require.Contains(t, string(leader.Must("GET", "/v1/history/status", nil)), "secrets/")
	writers.stop()
}
