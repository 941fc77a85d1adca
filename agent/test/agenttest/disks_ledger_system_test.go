//go:build system

package agenttest

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A large value goes into a blob file. Four small ones fill a block of a table.
const tableValue, blobValue, valuesPerBlock = 1 << 10, 17 << 10, 4

// ledger has the writes of a test, and judges what reads return. Each key is written once.
type ledger struct {
	Keys map[string]ledgerEntry
	// BeforeDeletion is an index at which the keys below gone/ existed.
	BeforeDeletion string
	Last           string // the key of the last acknowledged write
}

type ledgerEntry struct {
	Size         int
	Acknowledged bool
	Settled      bool // All servers have had it for seconds, so even a stale read must show it.
}

// valueFor does not compress, so it can be found in a file.
func valueFor(key string, size int) []byte {
	value := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(key))).Read(value)
	return value
}

// earlyKey names a value that is in the flushed state. Each rank has its own block.
func earlyKey(prefix string, size, rank int) string {
	return fmt.Sprintf("%s%d/%d", prefix, size, rank)
}

// writeEarly writes keys below live/, and others below gone/ that then remain only in the history.
func (l *ledger) writeEarly(a *Agent) {
	l.Keys = map[string]ledgerEntry{}
	for _, prefix := range []string{"live/", "gone/"} {
		for rank := range 3 {
			require.True(a.w, l.put(a, earlyKey(prefix, blobValue, rank), blobValue))
			for i := range valuesPerBlock {
				require.True(a.w, l.put(a, earlyKey(prefix, tableValue, rank)+strings.Repeat("x", i), tableValue))
			}
		}
	}
	l.BeforeDeletion = a.Must("GET", "/v1/kv/gone/?keys", "").Index()
	a.Must("DELETE", "/v1/kv/gone/?recurse", "")
}

// write tries to add a key below late/.
func (l *ledger) write(a *Agent, size int) bool {
	return l.put(a, fmt.Sprint("late/", len(l.Keys)), size)
}

func (l *ledger) put(a *Agent, key string, size int) bool {
	ok := a.Try("PUT", "/v1/kv/"+key, string(valueFor(key, size))).OK()
	l.Keys[key] = ledgerEntry{Size: size, Acknowledged: ok}
	if ok {
		l.Last = key
	}
	return ok
}

// settle gives healthy servers the time to apply all writes, and to store their commit index.
func (l *ledger) settle() {
	time.Sleep(10 * time.Second)
	for key, e := range l.Keys {
		e.Settled = e.Acknowledged
		l.Keys[key] = e
	}
}

// ledgerRead is a read of all keys with a prefix, or of one key.
type ledgerRead struct{ key, options string }

func (r ledgerRead) has(option string) bool { return strings.Contains(r.options, option) }

// covers tells whether the read returns a key that was written.
func (r ledgerRead) covers(key string) bool {
	return (key == r.key || r.has("recurse") && strings.HasPrefix(key, r.key)) &&
		strings.HasPrefix(key, "gone/") == r.has("at=")
}

// judge returns the keys that a response lacks, and those that it has with a wrong value or must not have.
func (l *ledger) judge(read ledgerRead, r Response) (answered bool, lost, invented []string) {
	var pairs []struct {
		Key   string
		Value []byte
	}
	if r.Status != http.StatusNotFound && (!r.OK() || json.Unmarshal([]byte(r.Body), &pairs) != nil) {
		return false, nil, nil
	}
	seen := map[string]bool{}
	for _, p := range pairs {
		seen[p.Key] = true
		if e, ok := l.Keys[p.Key]; !ok || !read.covers(p.Key) || !bytes.Equal(p.Value, valueFor(p.Key, e.Size)) {
			invented = append(invented, p.Key)
		}
	}
	for key, e := range l.Keys {
		if read.covers(key) && !seen[key] && (e.Settled || e.Acknowledged && !read.has("stale")) {
			lost = append(lost, key)
		}
	}
	return true, lost, invented
}

func TestLedgerFindsWrongData(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		var l ledger
		l.writeEarly(a)
		l.settle()
		missing, changed := earlyKey("live/", tableValue, 0), earlyKey("live/", blobValue, 0)
		revived := earlyKey("gone/", tableValue, 0)
		a.Must("DELETE", "/v1/kv/"+missing, "")
		a.Put("/v1/kv/"+changed, "other")
		a.Put("/v1/kv/"+revived, string(valueFor(revived, tableValue)))
		_, lost, invented := l.judge(ledgerRead{"", "recurse&stale"}, a.Must("GET", "/v1/kv/?recurse&stale", ""))
		require.Equal(w, []string{missing}, lost)
		require.Equal(w, []string{revived, changed}, invented)
	})
}
