package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

var serverRemedies = []remedy{
	{"server-port", "Check that all servers are running: gossip needs up to a minute to notice one that has stopped. " +
		"If they are, open the server port (TCP, 8300) between them in both directions, and read the server's log.", []way{
		{"open the port", unreplaced, func(o *operator) {
			o.form()
			deaf, open := o.addDeafServer()
			o.consult(o.clients[0])
			require.Same(o, deaf, o.named(`reaches the server (\w+)`))
			open()
		}},
	}},
	{"server-unhealthy", "Stop no other server while the failure tolerance is 0. If it is cut off, open the server port " +
		"(TCP, 8300) between the two in both directions. Otherwise, unless it catches up, repair its disk and restart " +
		"it.", []way{
		{"repair the disk", unreplaced, func(o *operator) {
			o.form()
			hung := o.followers()[0]
			repair := hung.HangDisk()
			for _, at := range []*Agent{o.clients[0], hung} {
				o.consult(at)
				require.Same(o, hung, o.named(`The server (\w+) is unhealthy: its disk .* tolerance is 1`))
			}
			repair()
			hung.Stop()
			hung.Start()
		}},
		{"open the port", unreplaced, func(o *operator) {
			o.form()
			pair := o.followers()[:2]
			open := o.Net.Add(memnet.Rule{From: pair[0].Host, To: pair[1].Host, Port: 8300, Loss: 1})
			o.consult(o.clients[0])
			require.ElementsMatch(o, []string{pair[0].Name, pair[1].Name}, o.find(o.what, `server (\w+) .* from (\w+)`))
			open()
		}},
	}},
	{"nonvoter-stuck", "Run 'operator autopilot state'. An unhealthy server must reach the leader and catch up before " +
		"it is promoted.", []way{
		{"let it reach the leader", unreplaced, func(o *operator) {
			o.form()
			deaf, open := o.addDeafServer()
			o.consult(o.clients[0])
			require.Same(o, deaf, o.named(`The server (\w+)`))
			require.Regexp(o, `Name: +`+deaf.Name+`\n(.+\n)*? +Healthy: +false`,
				o.clients[0].run(words(o.command("operator"))...))
			open()
		}},
	}},
	{"server-failed", "If it is running, open the gossip port (TCP and UDP, 8301). Otherwise start it. If it is lost " +
		"for good, run 'force-leave NAME'.", []way{
		{"force-leave", unreplaced, func(o *operator) {
			failed := o.failServer(func(a *Agent) { o.drop(a) })
			o.clients[0].run(words(o.command("force-leave"), "NAME", failed.Name)...)
		}},
		{"start it", unreplaced, func(o *operator) { o.failServer((*Agent).Crash).Start() }},
		{"open the port", unreplaced, func(o *operator) {
			var open func()
			o.failServer(func(a *Agent) {
				gossip := func(p memnet.Packet) bool { return p.From.Port() == 8301 || p.To.Port() == 8301 }
				open = o.Net.Add(memnet.Rule{To: a.Host, Match: gossip, Loss: 1}, memnet.Rule{From: a.Host, Match: gossip, Loss: 1})
			})
			open()
		}},
	}},
	{"even-voters", "Start the server that was lost, or add one. With four or more voters, you can also remove " +
		"one.", []way{
		{"add one", unreplaced, func(o *operator) {
			o.shrink()
			o.grow(1)
		}},
		{"start the lost one", unreplaced, func(o *operator) { o.bringBack(o.shrink()) }},
		{"remove one", unreplaced, func(o *operator) {
			o.shrink()
			surplus := o.leader()
			surplus.leave()
			o.drop(surplus)
		}},
	}},
	{"single-server", "Run three servers to tolerate the failure of one.", []way{
		{"add two after a recovery", unreplaced, func(o *operator) {
			o.form()
			survivors, _ := o.loseQuorum(1)
			o.recover(recoverCommand(), survivors...)
			o.consult(survivors[0])
			o.grow(2)
		}},
	}},
	{"server-removed", "Start it: it rejoins if it reaches the other servers. If it does not rejoin, move its data " +
		"directory aside first." + inviteText, []way{
		{"start it", unreplaced, func(o *operator) { o.removeLeader().Start() }},
		{"start it empty", unreplaced, func(o *operator) { o.startEmpty(o.removeLeader()) }},
	}},
	{"", "raise it, or remove the data directory, so that the server joins as a new one", []way{
		{"raise server_rejoin_age_max", unreplaced, func(o *operator) {
			late := o.returnLate()
			late.Config = append(late.Config, `server_rejoin_age_max = "1000h"`)
			late.Start()
		}},
		{"a server that was away for long starts empty", onlyOpen, func(o *operator) {
			late := o.returnLate()
			o.moveAside(late)
			late.Start()
		}},
	}},

	{"data-unreadable", "Check the path and the owner of the files. If the data is damaged, first make sure that the " +
		"other servers have a leader. Then move the directory aside, and start the server." + inviteText, []way{
		{"the log is corrupt", unreplaced, func(o *operator) {
			o.form()
			harmed := o.followers()[0]
			o.corrupt(harmed)
			o.inspect(harmed)
			require.Contains(o, o.what, "if a quorum of the other servers is up, remove this server's data directory")
			o.startEmpty(harmed)
		}},
		{"the log is missing", unreplaced, func(o *operator) {
			o.form()
			harmed := o.followers()[0]
			harmed.Stop()
			removeFolder(o.World, filepath.Join(harmed.DataDir, "server", "raft"))
			o.inspect(harmed)
			require.Contains(o, o.what, "if the other servers have a quorum, remove the data directory and start")
			o.startEmpty(harmed)
		}},
		{"the others have no quorum", allSettings, func(o *operator) {
			o.form()
			survivors, lost := o.loseQuorum(2)
			o.corrupt(lost[0])
			o.inspect(lost[0])
			require.Contains(o, o.what, "if not, run `operator raft recover` first, on all servers whose data is intact, "+
				"with one -peer for each")
			o.recover(recoverCommand(survivors...), survivors...)
			o.startEmpty(lost[0])
		}},
	}},
	{"data-was-damaged", "Test the disk. Once the cluster has a leader and its data again, remove server.damaged and " +
		"server.damaged.2.", []way{
		{"remove the copies", unreplaced, func(o *operator) {
			o.form()
			harmed := o.followers()[0]
			o.corrupt(harmed)
			harmed.Start().awaitBody("/v1/kv/first?raw&stale", "x")
			harmed.Stop()
			o.inspect(harmed)
			for _, folder := range o.find(o.advice, `remove (\S+) and (\S+)\.`) {
				removeFolder(o.World, filepath.Join(harmed.DataDir, folder))
			}
			require.NotContains(o, fmt.Sprint(harmed.examine("-data-dir="+harmed.DataDir)), o.finding)
			harmed.Start()
		}},
	}},
}

// addDeafServer adds a server, and closes its server port while it is still a nonvoter.
func (o *operator) addDeafServer() (deaf *Agent, open func()) {
	deaf = o.grow(1)[0]
	o.await("the new server", func() bool { return len(o.servers[0].raftServers()) == len(o.servers) })
	return deaf, o.Net.Add(memnet.Rule{To: deaf.Host, Port: 8300, Loss: 1})
}

// failServer lets a follower fail where autopilot removes none, and returns the server that doctor names.
func (o *operator) failServer(fail func(*Agent)) *Agent {
	o.form()
	o.clients[0].run("operator", "autopilot", "set-config", "-cleanup-dead-servers=false")
	fail(o.followers()[0])
	o.consult(o.clients[0])
	return o.named(`The server (\w+)`)
}

// shrink loses one server, and removes it.
func (o *operator) shrink() (lost *Agent) {
	o.form()
	lost = o.followers()[0]
	o.drop(lost)
	o.await("the removal", func() bool {
		o.clients[0].Try("PUT", "/v1/agent/force-leave/"+lost.Name, "")
		return len(o.servers[0].raftServers()) == len(o.servers)
	})
	o.consult(o.clients[0])
	return lost
}

// removeLeader stops a leader that has written its own removal to its disk.
func (o *operator) removeLeader() *Agent {
	o.form()
	removed := o.leader()
	heal := o.Net.Cut(removed.Host, nil)
	removed.Try("DELETE", "/v1/operator/raft/peer?id="+removed.Process().ID(), "")
	removed.Stop()
	heal()
	o.inspect(removed)
	return removed
}

// returnLate tries to start a server whose disk says that it last ran a month ago.
func (o *operator) returnLate() *Agent {
	o.form()
	late := o.followers()[0]
	late.Stop()
	late.Config = append(late.Config, `server_rejoin_age_max = "168h"`)
	seen := fmt.Appendf(nil, `{"last_seen_unix": %d}`, time.Now().AddDate(0, -1, 0).Unix())
	require.NoError(o, os.WriteFile(filepath.Join(late.DataDir, "server_metadata.json"), seen, 0o600))
	o.read(fmt.Sprint(late.TryStart()))
	return late
}

// corrupt stops servers, and damages their logs.
func (s *site) corrupt(servers ...*Agent) {
	each(servers, (*Agent).Crash)
	each(servers, func(a *Agent) { damage(s.World, filepath.Join(a.DataDir, "server/raft/*.log")) })
}
