package torture

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"concord/internal/sys/sleep"
)

const (
	largeValue = 256 << 10
	// patientTimeout is longer than an agent holds a request.
	patientTimeout = 12 * time.Second
)

func thinLink(l *lab) {
	l.startAll()
	leader, followers := l.leader(), l.followers()
	received := func() int {
		return followers[0].host.ReceivedFrom(leader.host) + followers[1].host.ReceivedFrom(leader.host)
	}
	for _, f := range followers {
		f.host.SetBandwidth(5)
	}
	var written, failed atomic.Int64
	var clients []func(context.Context)
	for n := range 4 {
		clients = append(clients, func(ctx context.Context) {
			for sleep.For(ctx, 50*time.Millisecond) {
				if leader.put(fmt.Sprint("large/", n), noise(largeValue), patientTimeout) {
					written.Add(largeValue)
				} else {
					failed.Add(1)
				}
			}
		})
	}
	before, stop := received(), l.meanwhile(clients...)
	l.sleep(l.options.duration)
	stop()
	small := leader.call("PUT", "/v1/kv/small", "v", patientTimeout)
	goal := leader.applied() // count the bytes of the slower follower, too
	l.until(10*time.Second, func() bool { return followers[0].applied() >= goal && followers[1].applied() >= goal })
	l.record(aim{what: "bytes to each follower for each byte written", format: "%.2f", most: 1.15},
		float64(received()-before)/2/float64(written.Load()))
	l.record(count("writes that fail", 0), float64(failed.Load()))
	l.record(seconds("a small write afterwards", 1), small.seconds())
}

// emptyFollower fills a new cluster, and then stops a follower and removes its data. goal is the index that it lacks.
func (l *lab) emptyFollower(megabytes int) (f *agent, goal uint64) {
	l.startAll()
	leader, f := l.leader(), l.followers()[0]
	for i := range megabytes << 20 / largeValue {
		leader.must("PUT", fmt.Sprint("/v1/kv/fill/", i), noise(largeValue))
	}
	f.kill()
	l.must(os.RemoveAll(f.data()))
	return f, leader.applied()
}

func catchUp(l *lab) {
	const megabytes = 50
	f, goal := l.emptyFollower(megabytes)
	f.host.SetDelay(50 * time.Millisecond)
	received := func() int { return f.host.ReceivedFrom(l.servers[0].host, l.servers[1].host, l.servers[2].host) }
	before := received()
	f.spawn()
	took := l.until(time.Minute, func() bool { return f.applied() >= goal })
	l.record(seconds("from its start until it has applied all", 1.9).orConsul(0.5, 0), took)
	l.record(aim{what: "bytes received for each byte of state", format: "%.2f", most: never},
		float64(received()-before)/(megabytes<<20))
}

func readWhileBehind(l *lab) {
	f, goal := l.emptyFollower(10)
	f.host.SetBandwidth(10)
	f.boot()
	l.await("the follower knows the leader and all members", func() bool { return f.hasLeader() && f.aliveMembers() == 3 })
	l.sleep(time.Second)
	if f.applied() >= goal {
		l.must(fmt.Errorf("%s has caught up before the read", f.Name))
	}
	var plain, consistent response
	l.meanwhile(
		func(context.Context) { plain = f.call("GET", "/v1/kv/ready", "", 40*time.Second) },
		func(context.Context) { consistent = f.call("GET", "/v1/kv/ready?consistent", "", 40*time.Second) })()
	// The link's queue alone adds up to 76 ms to each round trip.
	l.record(seconds("the slower of a default and a consistent read", 0.25).orConsul(1, 0.15),
		max(plain.seconds(), consistent.seconds()))
}

// startApart starts a cluster whose servers have a round trip between each other, and half of it to client agents.
func (l *lab) startApart(roundTrip time.Duration) {
	for _, s := range l.servers {
		s.host.SetDelay(roundTrip / 4)
	}
	l.startAll()
}

func farServers(l *lab) {
	l.startApart(100 * time.Millisecond)
	l.followerInUse()
	c := l.clients[0]
	medianOf := func(method, path string) float64 {
		var took []float64
		for range 5 {
			took = append(took, c.call(method, path, "", clientTimeout).seconds())
		}
		slices.Sort(took)
		return took[2]
	}
	l.record(seconds("a write at a client agent", 0.35), medianOf("PUT", "/v1/kv/k"))
	l.record(seconds("a read", 0.25), medianOf("GET", "/v1/kv/k"))
	l.record(seconds("a consistent read", 0.35), medianOf("GET", "/v1/kv/k?consistent"))
	l.sleep(6 * time.Second)
	l.record(seconds("a write after a pause", 0.5), c.call("PUT", "/v1/kv/k", "v", clientTimeout).seconds())
}

func farWatch(l *lab) {
	for _, a := range l.agents {
		a.set("performance", map[string]int{"raft_multiplier": 1})
	}
	l.startApart(200 * time.Millisecond)
	woke := l.watchFor(l.clients[0], "/v1/kv/ready?raw", 15*time.Second)
	l.sleep(time.Second)
	changed := time.Now()
	l.leader().must("PUT", "/v1/kv/ready", "2")
	l.record(seconds("until the read returns the change", 2), woke(changed))
}

// watchFor follows a path with blocking reads. woke waits until its content has changed, and returns how many seconds
// after a given time that was seen, or never.
func (l *lab) watchFor(a *agent, path string, timeout time.Duration) (woke func(since time.Time) float64) {
	first, end := a.must("GET", path, ""), time.Now().Add(timeout)
	var seen time.Time
	wait := l.meanwhile(func(context.Context) {
		for index := first.index; time.Now().Before(end) && sleep.For(l.ctx, 100*time.Millisecond); {
			r := a.call("GET", path+"&wait=5m&index="+index, "", time.Until(end))
			if r.seconds() == never {
				continue
			}
			if index = r.index; r.body != first.body {
				seen = time.Now()
				return
			}
		}
	})
	return func(since time.Time) float64 {
		if wait(); seen.IsZero() {
			return never
		}
		return seen.Sub(since).Seconds()
	}
}
