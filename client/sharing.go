package client

import (
	"context"
	"encoding/json"
	"math"
	"net/http/httptrace"
	"slices"
	"strings"
	"time"
)

// This file decides which reads share a stream. The reads of an open stream cannot change. Reopening it loses no
// change, but it delays them all and transfers their results again. So a new read gets a new stream, an ended read is
// ignored, and streams are merged only now and then.

const (
	// An agent takes 1,024 reads for a stream, in a request of 64 KiB. A read costs its bytes but at least minCost, so
	// that one capacity keeps both limits.
	minCost  = 64
	capacity = 64<<10 - minCost
	// spared is how many of the oldest streams a new read never reopens.
	spared = 4
	// tidyInterval is the time between two calls of tidy, and the least age of the streams that it reopens.
	tidyInterval = 10 * time.Second
	// queuePatience is how long a request may wait until the transport dials for it.
	queuePatience = 250 * time.Millisecond
)

// proxyStates are in no stream. An agent would refuse one with them, and warn in its log.
const proxyStates = "/v1/agent/connect/state/"

// stream is a group of reads that share a connection. Client.mu guards it.
type stream struct {
	reads   []*following // includes those that have ended since the last request
	sealed  bool         // it takes no more reads
	rank    int          // is how often add has merged its oldest reads
	created time.Time
	cancel  context.CancelFunc
}

func (s *stream) has(r *following) bool { return r.in == s }

// live returns the reads that are still wanted from the stream.
func (s *stream) live() []*following {
	return slices.DeleteFunc(slices.Clone(s.reads), func(r *following) bool { return !s.has(r) })
}

func costOf(path string) int {
	text, _ := json.Marshal(path) // a string can always be encoded
	return max(minCost, len(`{"Name":"1023","Path":},`)+len(text))
}

func cost(reads []*following) (sum int) {
	for _, r := range reads {
		sum += r.cost
	}
	return sum
}

// add makes a stream follow a read. Beyond the spared streams, it merges the youngest as a binary counter carries. So
// the number of streams grows logarithmically, and a read is moved at intervals that double.
func (c *Client) add(r *following) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.noStream || strings.HasPrefix(r.path, proxyStates) {
		close(r.alone)
		return
	}
	if n := len(c.streams); n > 0 {
		if s := c.streams[n-1]; !s.sealed && cost(s.reads)+r.cost <= capacity {
			s.reads, r.in = append(s.reads, r), s
			return
		}
	}
	reads, rank := []*following{r}, 0
	for len(c.streams) > spared {
		s := c.streams[len(c.streams)-1]
		merged := append(s.live(), reads...)
		if s.rank > rank || cost(merged) > capacity {
			break
		}
		reads, rank = merged, max(rank, s.rank+1)
		c.close(s)
	}
	c.streams = append(c.streams, c.open(&stream{reads: reads, rank: rank}))
	c.tidyLater()
}

func (c *Client) remove(r *following) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := r.in; s != nil {
		r.in = nil
		c.closeIfUnused(s)
	}
}

// tidyLater schedules tidy while there are streams. mu is held.
func (c *Client) tidyLater() {
	if !c.tidying && len(c.streams) > 0 {
		c.tidying = true
		time.AfterFunc(tidyInterval, c.tidy)
	}
}

// tidy repacks the streams that have lasted, if that saves a connection or relieves the agent of an ended read.
func (c *Client) tidy() {
	c.mu.Lock()
	defer c.mu.Unlock()
	var old []*stream
	var groups [][]*following
	ended, room := false, 0
	for _, s := range c.streams {
		reads := s.live()
		full := len(reads) == len(s.reads) && cost(reads) > capacity*9/10
		if full || time.Since(s.created) < tidyInterval {
			continue
		}
		old, ended = append(old, s), ended || len(reads) < len(s.reads)
		for _, r := range reads {
			if room -= r.cost; room < 0 {
				groups, room = append(groups, nil), capacity-r.cost
			}
			groups[len(groups)-1] = append(groups[len(groups)-1], r)
		}
	}
	if ended || len(groups) < len(old) {
		c.replace(old, groups...)
	}
	c.tidying = false
	c.tidyLater()
}

// join merges a stream that the agent has no room for with a running one, which needs no further connection. It tries
// that once for each fresh read, and tells whether it did. mu is held.
func (c *Client) join(s *stream, fresh []*following) bool {
	if !slices.ContainsFunc(fresh, func(r *following) bool { return !r.crowded }) {
		return false
	}
	for _, other := range slices.Backward(c.streams) {
		reads := append(other.live(), s.live()...)
		if other != s && reads[0].proven && cost(reads) <= capacity {
			for _, r := range fresh {
				r.crowded = true
			}
			c.replace([]*stream{other, s}, reads)
			return true
		}
	}
	return false
}

// whileQueued merges a stream with another if its request waits for a connection, as under MaxConnsPerHost. No stream
// ends by itself, so none would become free. The caller stops the timer after the request.
func (c *Client) whileQueued(ctx context.Context, s *stream) (context.Context, *time.Timer) {
	timer := time.AfterFunc(math.MaxInt64, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, other := range slices.Backward(c.streams) {
			if reads := append(other.live(), s.live()...); ctx.Err() == nil && other != s && cost(reads) <= capacity {
				c.replace([]*stream{other, s}, reads)
				return
			}
		}
	})
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn:      func(string) { timer.Reset(queuePatience) },
		DNSStart:     func(httptrace.DNSStartInfo) { timer.Stop() },
		ConnectStart: func(_, _ string) { timer.Stop() },
		GotConn:      func(httptrace.GotConnInfo) { timer.Stop() },
	}), timer
}

// replace moves the reads of some streams to new ones, which take the place of the first. mu is held.
func (c *Client) replace(old []*stream, groups ...[]*following) {
	at := slices.Index(c.streams, old[0])
	for _, reads := range groups {
		c.streams = slices.Insert(c.streams, at, c.open(&stream{reads: reads, sealed: true, rank: old[0].rank}))
	}
	for _, s := range old {
		c.close(s)
	}
}

// leave has some reads of a stream go on with blocking queries. mu is held.
func (c *Client) leave(s *stream, reads []*following) {
	for _, r := range reads {
		r.in = nil
		close(r.alone)
	}
	c.closeIfUnused(s)
}

// open starts a stream, which takes its reads from any other. mu is held.
func (c *Client) open(s *stream) *stream {
	ctx, cancel := context.WithCancel(context.Background())
	s.created, s.cancel = time.Now(), cancel
	for _, r := range s.reads {
		r.in = s
	}
	go c.run(ctx, s)
	return s
}

// closeIfUnused closes a stream whose reads have all ended. mu is held.
func (c *Client) closeIfUnused(s *stream) {
	if !slices.ContainsFunc(s.reads, s.has) {
		c.close(s)
	}
}

// close ends a stream. mu is held.
func (c *Client) close(s *stream) {
	s.cancel()
	c.streams = slices.DeleteFunc(c.streams, func(other *stream) bool { return other == s })
}
