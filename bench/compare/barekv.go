package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"runtime"
	"strings"
	"sync"

	"concord/catalog"
)

// keyHeaders are those of Consul's response to a GET of a key.
var keyHeaders = http.Header{
	"Content-Type": {"application/json"}, "Vary": {"Accept-Encoding"}, "X-Consul-Default-Acl-Policy": {"allow"},
	"X-Consul-Index": {"100"}, "X-Consul-Knownleader": {"true"}, "X-Consul-Lastcontact": {"0"},
	"X-Consul-Query-Backend": {"blocking-query"},
}

// bareKeys is the least that a read needs: a map with a finished body for each path.
type bareKeys map[string][]byte

func newBareKeys() bareKeys {
	all := bareKeys{}
	for i := range keysInFolder {
		all["/v1/kv/"+keyName(i)] = fmt.Appendf(nil,
			`[{"LockIndex":0,"Key":%q,"Flags":0,"Value":"%s","CreateIndex":100,"ModifyIndex":100}]`, keyName(i), encoded)
	}
	return all
}

// ServeHTTP sends what Consul sends for a key.
func (all bareKeys) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	maps.Copy(w.Header(), keyHeaders)
	w.Write(all[r.URL.Path])
}

// bareLog is the least that a durable write needs: one file, and one sync for all requests that wait.
type bareLog struct {
	disk      *bareDisk
	followers *bareFollowers
	wake      chan struct{}

	mu   sync.Mutex
	next *group
}

// group is the requests that share a sync and a round trip to the followers.
type group struct {
	records []byte
	synced  chan struct{}
	err     error
}

func startBareLog(ctx context.Context, disk *bareDisk, followers *bareFollowers) *bareLog {
	l := &bareLog{disk: disk, followers: followers, wake: make(chan struct{}, 1)}
	go l.write(ctx)
	return l
}

func (l *bareLog) write(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		}
		runtime.Gosched() // requests that have already arrived join the group
		l.mu.Lock()
		g := l.next
		l.next = nil
		l.mu.Unlock()
		if g.err = errors.Join(l.followers.send(g.records), l.disk.sync(g.records)); g.err == nil {
			g.err = errors.Join(l.followers.await(), l.disk.apply(g.records))
		}
		close(g.synced)
	}
}

// append returns when a key and its value are durable. Without a key, it only waits for a follower's response.
func (l *bareLog) append(key string, value []byte) error {
	l.mu.Lock()
	if l.next == nil {
		l.next = &group{synced: make(chan struct{})}
		l.wake <- struct{}{}
	}
	g := l.next
	if key != "" {
		g.records = catalog.AppendRecord(g.records, []byte(key), value)
	}
	l.mu.Unlock()
	<-g.synced
	return g.err
}

// ServeHTTP responds as Consul does to a PUT of a key.
func (l *bareLog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body := make([]byte, min(max(r.ContentLength, 0), int64(len(value))))
	_, err := io.ReadFull(r.Body, body)
	if err == nil {
		err = l.append(strings.TrimPrefix(r.URL.Path, "/v1/kv/"), body)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header()["Content-Type"] = keyHeaders["Content-Type"]
	w.Write(yes)
}

// confirmed lets each read wait for a round trip that began after it arrived, as a consistent read must.
func (l *bareLog) confirmed(read http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := l.append("", nil); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		read.ServeHTTP(w, r)
	})
}
