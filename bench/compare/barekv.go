package main

import (
	"context"
	"errors"
	"io"
	"net/http"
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

// bareLogSize is the size of a bareLog's file, which is a ring.
const bareLogSize = 16 << 20

// bareLog is the least that a durable write needs: one file, and one sync for all requests that wait.
type bareLog struct {
	file files.File
	wake chan struct{}

	mu   sync.Mutex
	next *group
}

// group is the bodies that share a sync.
type group struct {
	bodies []byte
	synced chan struct{}
	err    error
}

// startBareLog fills the file first, as the logs of servers do, so that a sync has no metadata to write.
func startBareLog(ctx context.Context, file files.File) (*bareLog, error) {
	page := make([]byte, pageSize)
	for range bareLogSize / pageSize {
		if _, err := file.Write(page); err != nil {
			return nil, err
		}
	}
	l := &bareLog{file: file, wake: make(chan struct{}, 1)}
	go l.write(ctx)
	return l, file.Sync()
}

func (l *bareLog) write(ctx context.Context) {
	for at := 0; ; {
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
		if at+len(g.bodies) > bareLogSize {
			at = 0
		}
		n, err := l.file.WriteAt(g.bodies, int64(at))
		at, g.err = at+n, errors.Join(err, l.file.SyncData())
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
