package torture

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"concord/agent/test/agentproc"
	"concord/cmd/sim/torture/netlab"
	"concord/internal/prng"
	"concord/internal/sys/sleep"
	lin "concord/linearizability"
)

// lab is one run of a scenario: agents with default settings, each on a host of its own. Like a testing.T, it ends the
// scenario's goroutine when a step fails. So other goroutines must not call must, sleep or await.
type lab struct {
	*test
	ctx                      context.Context
	net                      *netlab.Network
	servers, clients, agents []*agent
	background               sync.WaitGroup
	figures                  []figure
	violations               []error // of safety, beside those in the history
	stuck                    error   // why the scenario ended early
}

// setupTimeout bounds each wait that is not a measurement.
const setupTimeout = 90 * time.Second

func newLab(ctx context.Context, o options, dir string, p program) *lab {
	t := &test{options: o, program: p, dir: dir, watch: newWatch(), tally: newTally(), rng: prng.New(o.seed)}
	t.workload = &workload{watch: t.watch, tally: t.tally, history: &lin.History{}, think: 400 * time.Millisecond}
	return &lab{test: t, ctx: ctx, net: netlab.New()}
}

// play runs the scenario, and then removes processes, hosts and data. The logs stay.
func (l *lab) play(s scenario) {
	ctx, cancel := context.WithCancel(l.ctx)
	l.ctx = ctx
	over := make(chan struct{})
	go func() {
		defer close(over)
		l.addAgents(s.servers, s.clients)
		s.run(l)
	}()
	select {
	case <-over:
	case <-l.watch.crash:
	}
	cancel()
	<-over
	l.background.Wait()
	for _, a := range l.agents {
		a.close()
		a.http.CloseIdleConnections()
		l.stuck = errors.Join(l.stuck, os.RemoveAll(a.data()))
	}
	l.net.Close()
}

func (l *lab) addAgents(servers, clients int) {
	l.options.servers = servers
	for i := 1; i <= servers; i++ {
		l.servers = append(l.servers, l.addAgent(fmt.Sprint("s", i), netlab.Address(i)))
		l.servers[i-1].set("server", true).set("bootstrap_expect", servers)
	}
	for i := 1; i <= clients; i++ {
		l.clients = append(l.clients, l.addAgent(fmt.Sprint("c", i), netlab.Address(10+i)))
		l.workload.targets = append(l.workload.targets, l.clients[i-1].api)
	}
	for _, a := range l.agents {
		a.joins(l.servers...)
	}
}

func (l *lab) addAgent(name string, address netip.Addr) *agent {
	host, err := l.net.AddHost(address)
	l.must(err)
	at := place{client: "127.0.0.1", Ports: agentproc.Ports{HTTP: 8500}}
	s, err := prepareServer(name, filepath.Join(l.dir, name), at, l.program, l.watch)
	l.must(err)
	s.Enter = host.Do
	a := &agent{server: s, lab: l, host: host, address: address}
	a.config = map[string]any{"node_name": name, "data_dir": a.data(), "disable_update_check": true}
	a.http = &http.Client{Transport: &http.Transport{DialContext: host.Dial, MaxIdleConnsPerHost: 16}}
	a.api = target{name: name, url: a.url, http: a.http, watch: l.watch}
	l.agents = append(l.agents, a)
	return a
}

// must ends the scenario if a step failed.
func (l *lab) must(err error) {
	if err != nil {
		l.stuck = err
		runtime.Goexit()
	}
}

func (l *lab) sleep(d time.Duration) {
	sleep.For(l.ctx, d)
	l.must(l.ctx.Err())
}

// until polls. It returns the seconds after which the condition held, or never.
func (l *lab) until(timeout time.Duration, holds func() bool) float64 {
	for begin := time.Now(); time.Since(begin) < timeout; l.sleep(100 * time.Millisecond) {
		if holds() {
			return time.Since(begin).Seconds()
		}
	}
	return never
}

// await ends the scenario if a condition does not come to hold.
func (l *lab) await(what string, holds func() bool) {
	if l.until(setupTimeout, holds) == never {
		l.must(fmt.Errorf("waited %v until %s", setupTimeout, what))
	}
}

// startAll starts all agents, and waits until the cluster is whole.
func (l *lab) startAll() {
	l.start(l.agents...)
	l.await("all agents are healthy members", l.whole)
}

// start starts agents, and waits until each can write.
func (l *lab) start(agents ...*agent) {
	for _, a := range agents {
		a.boot()
	}
	for _, a := range agents {
		l.await(a.Name+" writes", a.writes)
	}
}

// whole tells whether all servers vote, all agents see each other, and the catalog has them as healthy.
func (l *lab) whole() bool {
	last := l.agents[len(l.agents)-1]
	return l.configured(l.ctx, last.api) == nil && !slices.ContainsFunc(l.agents, func(a *agent) bool {
		return a.aliveMembers() != len(l.agents) || last.healthOf(a) != "passing"
	})
}

func (l *lab) leader() (leader *agent) {
	l.await("a server logs that it leads", func() bool {
		i := slices.IndexFunc(l.servers, func(a *agent) bool { return a.Name == l.watch.leading() })
		leader = l.servers[max(0, i)]
		return i >= 0
	})
	return leader
}

func (l *lab) followers() []*agent { return without(l.servers, l.leader()) }

func without(all []*agent, one *agent) []*agent {
	return slices.DeleteFunc(slices.Clone(all), func(a *agent) bool { return a == one })
}

// followerInUse moves the leadership until the first client agent sends its requests to a follower, and returns that.
func (l *lab) followerInUse() (used *agent) {
	c := l.clients[0]
	l.await("the client agent uses a follower", func() bool {
		before := map[*agent]int{}
		for _, s := range l.servers {
			before[s] = s.host.ReceivedFrom(c.host)
		}
		if !c.put("which", noise(20_000), clientTimeout) {
			return false
		}
		used = slices.MaxFunc(l.servers, func(a, b *agent) int {
			return (a.host.ReceivedFrom(c.host) - before[a]) - (b.host.ReceivedFrom(c.host) - before[b])
		})
		if used != l.leader() {
			return true
		}
		used.call("POST", "/v1/operator/raft/transfer-leader", "", 10*time.Second)
		l.sleep(time.Second)
		return false
	})
	return used
}

// cut drops the packets between two groups, in both directions.
func (l *lab) cut(these, those []*agent) {
	has := func(group []*agent, h *netlab.Host) bool {
		return slices.ContainsFunc(group, func(a *agent) bool { return a.host == h })
	}
	l.net.Drop(func(p netlab.Packet) bool {
		return has(these, p.From) && has(those, p.To) || has(those, p.From) && has(these, p.To)
	})
}

// cutFollowerInUse breaks the link between the leader and the first client agent's server, and waits until that server
// has no leader.
func (l *lab) cutFollowerInUse() {
	used := l.followerInUse()
	l.cut([]*agent{used}, []*agent{l.leader()})
	l.until(12*time.Second, func() bool { return !used.hasLeader() }) // a program may reach it on another path
}

// record notes a measurement.
func (l *lab) record(a aim, value float64) { l.figures = append(l.figures, figure{a, value}) }

// noise is a value that cannot be compressed.
func noise(size int) string {
	value := make([]byte, size)
	rand.Read(value)
	return string(value)
}
