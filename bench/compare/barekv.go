package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"sync"

	"concord/store/files"
)

// keyHeaders are those of Consul's response to a GET of a key.
var keyHeaders = http.Header{
	"Content-Type": {"application/json"}, "Vary": {"Accept-Encoding"}, "X-Consul-Default-Acl-Policy": {"allow"},
	"X-Consul-Index": {"100"}, "X-Consul-Knownleader": {"true"}, "X-Consul-Lastcontact": {"0"},
	"X-Consul-Query-Backend": {"blocking-query"},
}

// bareGet sends what Consul sends for a key, and looks nothing up.
func bareGet(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	for name, values := range keyHeaders {
		header[name] = values
	}
	io.WriteString(w, `[{"LockIndex":0,"Key":"`)
	io.WriteString(w, strings.TrimPrefix(r.URL.Path, "/v1/kv/"))
	io.WriteString(w, `","Flags":0,"Value":"`)
	w.Write(encoded)
	io.WriteString(w, `","CreateIndex":100,"ModifyIndex":100}]`)
}

// bareLogSize is the size of a ring.
const bareLogSize = 16 << 20

// ring is a log in a file of a fixed size.
type ring struct {
	file files.File
	at   int
}

// createRingFile fills the file first, as the logs of servers do, so that a sync has no metadata to write.
func createRingFile(dir string) (files.File, error) {
	file, err := files.OS.Create(filepath.Join(dir, "bare.log"))
	if err != nil {
		return nil, err
	}
	page := make([]byte, pageSize)
	for range bareLogSize / pageSize {
		if _, err := file.Write(page); err != nil {
			return nil, err
		}
	}
	return file, file.Sync()
}

func (r *ring) sync(bodies []byte) error {
	if r.at+len(bodies) > bareLogSize {
		r.at = 0
	}
	n, err := r.file.WriteAt(bodies, int64(r.at))
	r.at += n
	return errors.Join(err, r.file.SyncData())
}

// bareLog is the least that a durable write needs: one file, and one sync for all requests that wait.
type bareLog struct {
	ring
	followers *bareFollowers
	wake      chan struct{}

	mu   sync.Mutex
	next *group
}

// group is the bodies that share a sync.
type group struct {
	bodies []byte
	synced chan struct{}
	err    error
}

func startBareLog(ctx context.Context, file files.File, followers *bareFollowers) *bareLog {
	l := &bareLog{ring: ring{file: file}, followers: followers, wake: make(chan struct{}, 1)}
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
		if g.err = errors.Join(l.followers.send(g.bodies), l.sync(g.bodies)); g.err == nil {
			g.err = l.followers.await()
		}
		close(g.synced)
	}
}

// append returns when the body is durable.
func (l *bareLog) append(body []byte) error {
	l.mu.Lock()
	if l.next == nil {
		l.next = &group{synced: make(chan struct{})}
		l.wake <- struct{}{}
	}
	g := l.next
	g.bodies = append(g.bodies, body...)
	l.mu.Unlock()
	<-g.synced
	return g.err
}

// ServeHTTP responds as Consul does to a PUT of a key.
func (l *bareLog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body := make([]byte, min(max(r.ContentLength, 0), int64(len(value))))
	_, err := io.ReadFull(r.Body, body)
	if err == nil {
		err = l.append(body)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header()["Content-Type"] = keyHeaders["Content-Type"]
	w.Write(yes)
}
