package torture

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"concord/agent/test/agentproc"
)

func afterRecovery(l *lab) {
	l.startAll()
	survivor, lost, c := l.servers[0], l.servers[1:], l.clients[0]
	for _, s := range l.servers {
		s.kill()
	}
	id, err := os.ReadFile(filepath.Join(survivor.data(), "node-id"))
	l.must(err)
	l.must(agentproc.WriteJSON(filepath.Join(survivor.data(), "raft", "peers.json"), []map[string]string{
		{"id": strings.TrimSpace(string(id)), "address": survivor.address.String() + ":8300"}}))
	l.start(survivor)
	survivor.must("PUT", "/v1/kv/recovered", "1")
	l.await("the client agent writes", c.writes)
	writers, stop := l.write(l.agents...)
	for _, s := range lost {
		s.spawn()
		s.mayEnd.Store(true)
	}
	l.sleep(15 * time.Second)
	c.kill()
	c.boot()
	l.sleep(15 * time.Second)
	stop()
	clusters := 1.0
	if slices.ContainsFunc(l.agents, func(a *agent) bool {
		return a.writes() && a.call("GET", "/v1/kv/recovered?consistent", "", clientTimeout).status == 404
	}) {
		clusters++
	}
	l.record(count("clusters that take writes", 1), clusters)
	l.record(count("acknowledged writes that the recovered server lacks", 0), float64(l.lostAt(survivor, writers)))
}

func reusedAddress(l *lab) {
	own, stranger, c := l.servers[0], l.servers[1], l.clients[0]
	for _, s := range l.servers {
		s.set("bootstrap_expect", 1).joins()
	}
	l.start(own, c)
	l.start(stranger)
	writers, stop := l.write(c)
	l.sleep(20 * time.Second)
	own.kill()
	l.sleep(15 * time.Second)
	l.start(own)
	l.await("the client agent writes", c.writes)
	l.sleep(5 * time.Second)
	stop()
	l.record(count("writes that go to the other cluster", 0), float64(l.lostAt(own, writers)))
}
