package torture

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"concord/cmd/sim/torture/netlab"
	"concord/internal/sys/sleep"
)

func quietWatch(l *lab) {
	l.startAll()
	c, other := l.clients[0], l.clients[1]
	other.offerWeb(80)
	l.await("the service is in DNS", c.resolvesWeb(1))
	l.sleep(4 * time.Second) // until the new nodes change no more
	var watches []func(time.Time) float64
	for _, path := range []string{"/v1/kv/ready?raw", "/v1/kv/ready?stale", "/v1/health/service/web?passing",
		"/v1/health/service/web?cached"} {
		watches = append(watches, l.watchFor(c, path, 2*time.Minute))
	}
	l.sleep(2 * time.Second)
	l.net.Forget(c.host)
	changed, slowest := time.Now(), 0.0
	other.must("PUT", "/v1/kv/ready", "2")
	other.offerWeb(81)
	for _, woke := range watches {
		slowest = max(slowest, woke(changed))
	}
	l.record(seconds("until four blocking reads return a change", 20), slowest)
}

func leaderMissesAgent(l *lab) {
	l.startAll()
	c, other := l.clients[0], l.clients[1]
	c.offerWeb(80)
	l.await("the service is in DNS", other.resolvesWeb(1))
	c.kill()
	l.await("the killed agent is critical", func() bool { return other.healthOf(c) == "critical" })
	l.cut([]*agent{c}, []*agent{l.leader()})
	c.joins(l.followers()...).boot()
	l.record(seconds("until its service is in DNS", 10), l.until(25*time.Second, other.resolvesWeb(1)))
}

func secondAddress(l *lab) {
	for i, a := range l.agents {
		l.must(a.host.SetAddresses(netlab.Address(101+i), a.address))
	}
	l.net.Drop(func(p netlab.Packet) bool {
		return p.Destination.Port() == serverPort && !p.Source.Addr().Less(netlab.Address(101))
	})
	for _, a := range l.agents {
		a.boot()
	}
	l.record(seconds("until the first write", 15), l.until(45*time.Second, l.clients[0].writes))
}

func neverUDP(l *lab) {
	noUDP(l, roles{})
	l.start(l.servers...)
	for i, f := range l.followers() {
		l.clients[i].joins(f).boot()
	}
	l.record(seconds("until all agents know each other", 80), l.until(2*time.Minute, l.whole))
	c, leader := l.clients[0], l.leader()
	c.offerWeb(80)
	l.await("the service is in DNS", leader.resolvesWeb(1))
	c.kill()
	l.record(seconds("until a killed agent's service leaves DNS", 45), l.until(time.Minute, leader.resolvesWeb(0)))
}

// startQuiet starts a cluster without coordinates. Their updates would move a client agent to another server by chance.
func (l *lab) startQuiet() {
	for _, a := range l.agents {
		a.set("disable_coordinates", true)
	}
	l.startAll()
}

func stuckAgent(l *lab) {
	l.startQuiet()
	l.cutFollowerInUse()
	l.record(seconds("until the first write", 3), l.until(45*time.Second, l.clients[0].writes))
}

func sessions(l *lab) {
	l.startQuiet()
	c, used, leader := l.clients[0], l.followerInUse(), l.leader()
	var ids []string
	var holders []func(context.Context)
	var slowest [2]time.Duration
	for i, ttl := range []time.Duration{10 * time.Second, 15 * time.Second} {
		var session struct{ ID string }
		created := c.must("PUT", "/v1/session/create", encode(map[string]string{"TTL": ttl.String()}))
		l.must(json.Unmarshal([]byte(created.body), &session))
		ids = append(ids, session.ID)
		// As Consul's Go client does: a renewal after half the TTL, and a second after an error.
		holders = append(holders, func(ctx context.Context) {
			for pause := ttl / 2; sleep.For(ctx, pause); {
				begin := time.Now()
				renewal := c.call("PUT", "/v1/session/renew/"+session.ID, "", 30*time.Second)
				if pause = ttl / 2; renewal.status != http.StatusOK {
					pause = time.Second
				}
				slowest[i] = max(slowest[i], time.Since(begin))
			}
		})
	}
	stop := l.meanwhile(holders...)
	l.sleep(time.Second)
	l.cut([]*agent{used}, []*agent{leader})
	l.sleep(35 * time.Second) // a session may last twice its TTL
	alive := func(id string) bool { return leader.must("GET", "/v1/session/info/"+id, "").body != "[]" }
	l.record(count("sessions lost, of 2", 0), float64(len(slices.DeleteFunc(ids, alive))))
	stop()
	l.record(seconds("the slowest renewal", 5), max(slowest[0], slowest[1]).Seconds())
}

func lateWrite(l *lab) {
	const keys = 10
	l.startQuiet()
	l.cutFollowerInUse()
	c, leader, end := l.clients[0], l.leader(), time.Now().Add(4*time.Second)
	var clients []func(context.Context)
	for i := range keys {
		clients = append(clients, func(context.Context) {
			sleep.For(l.ctx, time.Duration(i)*200*time.Millisecond)
			c.put(fmt.Sprint("k", i), "old", time.Until(end))
		})
	}
	l.meanwhile(clients...)()
	for i := range keys {
		leader.must("PUT", fmt.Sprint("/v1/kv/k", i), "new")
	}
	l.sleep(time.Until(end.Add(time.Second)))
	l.net.Heal()
	l.sleep(8 * time.Second)
	undone := 0.0
	for i := range keys {
		if leader.must("GET", fmt.Sprintf("/v1/kv/k%d?raw", i), "").body != "new" {
			undone++
		}
	}
	l.record(count("newer writes undone, of 10", 0), undone)
}

func twiceInSecondary(l *lab) {
	primary, secondary, c := l.servers[0], l.servers[1], l.clients[0]
	for _, a := range l.agents {
		a.set("primary_datacenter", "dc1")
	}
	primary.set("bootstrap_expect", 1).joins()
	secondary.set("bootstrap_expect", 1).set("datacenter", "dc2").set("retry_join_wan", []any{primary.address}).joins()
	c.set("datacenter", "dc2").joins(secondary)
	l.start(l.agents...)
	write := func(at *agent, name, action string) bool {
		return at.call("PUT", "/v1/config", encode(map[string]any{"Kind": "service-intentions", "Name": name,
			"Sources": []any{map[string]string{"Name": "web", "Action": action}}}), 30*time.Second).status == http.StatusOK
	}
	allowed := func() bool {
		var entry struct{ Sources []struct{ Action string } }
		return primary.get("/v1/config/service-intentions/db", &entry) && entry.Sources[0].Action == "allow"
	}
	l.sleep(3 * time.Second)
	l.await("the secondary writes to the primary", func() bool { return write(c, "warm", "deny") })
	l.net.Drop(func(p netlab.Packet) bool { return p.From == primary.host })
	heal := time.Now().Add(2200 * time.Millisecond)
	answered := l.meanwhile(func(context.Context) { write(c, "db", "allow") })
	l.await("the primary has the write", allowed)
	l.await("the operator overrules it", func() bool { return write(primary, "db", "deny") })
	l.sleep(time.Until(heal))
	l.net.Heal()
	answered()
	twice := 0.0
	if l.until(2*time.Second, allowed) != never {
		twice++
	}
	l.record(count("writes applied twice", 0), twice)
}
