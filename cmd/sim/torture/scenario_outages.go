package torture

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"concord/cmd/sim/torture/netlab"
)

const serverPort = 8300

// roles are the servers that a fault may aim at.
type roles struct {
	leader *agent
	used   *agent // the follower that the first client agent uses
}

// outage is a scenario that makes a fault under load. Its aim is a write gap of so many seconds at most.
func outage(most float64, fault func(*lab, roles)) func(*lab) {
	return func(l *lab) {
		l.startAll()
		r := roles{used: l.followerInUse(), leader: l.leader()}
		gaps, elections := l.endure(l.options.duration, func() { fault(l, r) })
		l.record(seconds("longest write gap", most), slices.Max(gaps))
		l.record(count("leader changes", never), elections)
	}
}

func leaderVanishes(l *lab, r roles)   { l.cut([]*agent{r.leader}, l.agents) }
func leaderApart(l *lab, r roles)      { l.cut([]*agent{r.leader}, l.servers) }
func followerVanishes(l *lab, r roles) { l.cut([]*agent{r.used}, l.agents) }
func oneLink(l *lab, r roles)          { l.cut([]*agent{r.leader}, []*agent{r.used}) }

func leaderHearsNothing(l *lab, r roles) {
	l.net.Drop(func(p netlab.Packet) bool { return p.To == r.leader.host })
}

func leaderIsNotHeard(l *lab, r roles) {
	l.net.Drop(func(p netlab.Packet) bool { return p.From == r.leader.host })
}

func leaderWithoutTCP(l *lab, r roles) {
	l.net.Drop(func(p netlab.Packet) bool { return p.TCP && (p.From == r.leader.host || p.To == r.leader.host) })
}

func leaderPortCloses(l *lab, r roles) {
	l.net.Drop(func(p netlab.Packet) bool { return p.To == r.leader.host && p.Destination.Port() == serverPort })
}

// star leaves the servers only their links to one follower. With a lag, that one loses the leader so much earlier.
func star(lag time.Duration) func(*lab, roles) {
	return func(l *lab, r roles) {
		if lag > 0 {
			oneLink(l, r)
			l.sleep(lag)
		}
		rim := without(l.servers, r.used)
		l.cut(rim, rim)
	}
}

func noUDP(l *lab, _ roles) { l.net.Drop(func(p netlab.Packet) bool { return p.UDP }) }

func natForgetsClients(l *lab, _ roles) {
	for _, c := range l.clients {
		l.net.Forget(c.host)
	}
}

func natForgetsAll(l *lab, _ roles) {
	for _, a := range l.agents {
		l.net.Forget(a.host)
	}
}

func leaderMoves(l *lab, r roles) { l.move([]*agent{r.leader}, netlab.Address(21)) }

func allMove(l *lab, _ roles) {
	l.move(l.servers, netlab.Address(31), netlab.Address(32), netlab.Address(33))
}

func allSwap(l *lab, _ roles) {
	l.move(l.servers, l.servers[1].address, l.servers[2].address, l.servers[0].address)
}

// move restarts servers with other addresses. Their retry_join follows, as the name of a Kubernetes service would.
func (l *lab) move(servers []*agent, to ...netip.Addr) {
	for _, s := range servers {
		s.kill()
	}
	for i, s := range servers {
		s.address = to[i]
		l.must(s.host.SetAddresses(s.address))
	}
	for _, s := range servers {
		s.joins(l.servers...).boot()
	}
}

func lightLoss(l *lab) { l.lose(0.1, l.options.duration, count("leader changes", 0)) }

func heavyLoss(l *lab) {
	lasts := l.options.net.lossDuration
	l.lose(0.2, lasts, count("leader changes in "+lasts.String(), 0).orConsul(1, 0))
}

func (l *lab) lose(share float64, lasts time.Duration, leaderChanges aim) {
	l.startAll()
	gaps, elections := l.endure(lasts, func() {
		l.net.Drop(func(netlab.Packet) bool { return rand.Float64() < share })
	})
	l.record(leaderChanges, elections)
	l.record(seconds("longest write gap", never), slices.Max(gaps))
}

func clientCutOff(l *lab) {
	l.startAll()
	c, other := l.clients[0], l.clients[1]
	c.offerWeb(80)
	l.await("the service is in DNS", other.resolvesWeb(1))
	gaps, _ := l.endure(0, func() {
		end := time.Now().Add(l.options.duration)
		l.cut([]*agent{c}, l.agents)
		l.record(seconds("until its service leaves DNS", 15), l.until(30*time.Second, other.resolvesWeb(0)))
		l.sleep(time.Until(end))
		l.net.Heal()
		l.record(seconds("until it is back, after healing", 10), l.until(time.Minute, other.resolvesWeb(1)))
	})
	l.record(seconds("longest write gap at another agent", 3), gaps[1])
}
