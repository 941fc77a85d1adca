package httpapi

import (
	"context"
	"fmt"
	"hash/fnv"
	"net/http"
	"strconv"

	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/internal/sys/sleep"
)

// The history is a log: each response is a page that continues the one before, so a stream may skip none. Its feed
// belongs to one read of one stream, and asks for the next page only when the last one is written. So a slow client
// holds one page, and the servers keep its backlog.

// logShare is how many of a client's maxFollowed reads one of the history counts as. It shares nothing, and each
// record wakes it.
const logShare = 128

func (r *followed) isLog() bool { return r.in.Route.Is(endpoint.Log) }

// addLog adds a read of the history, of which the client has all records up to an index. It has a place of its own in
// the ID of events, so it resumes exactly there, even if the other reads or the client's permissions have changed.
func (p *progress) addLog(r *namedRead) {
	h := fnv.New64a()
	fmt.Fprintf(h, "%q %q", r.name, r.url)
	p.add("history:"+strconv.FormatUint(h.Sum64(), 36), r.upTo)
	d := &p.dcs[len(p.dcs)-1]
	d.log, d.least = true, r.upTo
}

// followLog gives the stream each page after an index. Without an index, the first page is the read's usual response.
func (f *feed) followLog(after uint64) {
	ctx, end := context.WithCancel(f.of.s.ctx)
	defer end()
	f.mu.Lock()
	if f.cancel = end; len(f.subscribers) == 0 {
		end()
	}
	f.mu.Unlock()
	for failures := 0; ctx.Err() == nil; {
		s, _ := f.evaluate(ctx, cursor{index: after})
		if ctx.Err() != nil {
			return
		}
		last := f.now.Load()
		pause := endpoint.MinInterval
		switch {
		case s.err != "":
			if passes := s.status >= 500 || s.status == http.StatusTooManyRequests; !passes || last == nil ||
				failures >= hiddenFailures {
				f.publish(s, false)
			}
			pause, failures = s.retryAfter(failures), min(failures+1, 10)
		case s.index == after && (last == nil || last.err == ""):
			failures = 0
		case f.handOver(ctx, s):
			if after, failures = s.index, 0; s.more {
				pause = 0
			}
		default: // there is no memory for the page now
			pause = call.MaxRetry
		}
		sleep.For(ctx, pause)
	}
}

// handOver tells whether the stream has written a page. An empty one counts, too: it moves the client's place past
// records that it does not want, which would otherwise expire and look like a gap.
func (f *feed) handOver(ctx context.Context, s *state) bool {
	s.page = true
	if f.publish(s, false); f.now.Load() != s {
		return false
	}
	select {
	case <-f.written:
		return true
	case <-ctx.Done():
		return false
	}
}
