package agenttest

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
	"concord/agent/wire"
)

const recoverText = "Start every server that still has its data, and ask the doctor again. If there is still no " +
	"leader, make sure that the missing servers are off, and not only cut off. Then stop all servers that have data. " +
	"Run 'operator raft recover' on each with the same flags, one -peer for every survivor, and start them as it says. " +
	"Do not pick one survivor: it may lack acknowledged writes."

// waysToAQuorum follow recoverText, and the remedy that a survivor logs.
func waysToAQuorum(in []setting, logged string) []way {
	recovers := func(servers, surviving int) func(*operator) {
		return func(o *operator) {
			for len(o.servers) < servers {
				o.addServer()
			}
			each(o.servers, func(a *Agent) { a.Config = append(a.Config, fmt.Sprint("bootstrap_expect = ", servers/2+1)) })
			o.form()
			survivors, _ := o.loseQuorum(surviving)
			o.logs(survivors[0], logged)
			o.backUp(survivors[0], "-stale")
			o.consult(o.clients[0])
			atClient := o.advice
			o.consult(survivors[0])
			require.Equal(o, atClient, o.advice)
			o.recoverAsAdvised()
		}
	}
	return []way{
		{"recover two of five", in, recovers(5, 2)},
		{"recover one of five", in, recovers(5, 1)},
		{"recover three of seven", in, recovers(7, 3)},
		{"start the lost servers", in, func(o *operator) {
			o.form()
			survivors, lost := o.loseQuorum(2)
			o.consult(survivors[0])
			o.bringBack(lost...)
		}},
		{"recover again, because peers.json listed lost servers", in, func(o *operator) {
			o.form()
			survivors, lost := o.loseQuorum(2)
			o.givePeers(survivors, slices.Concat(survivors, lost))
			o.start(survivors...)
			time.Sleep(time.Minute)
			o.consult(survivors[0])
			o.recoverAsAdvised()
		}},
	}
}

var quorumRemedies = []remedy{
	{"quorum-lost", recoverText, append(waysToAQuorum(slices.Concat(unreplaced, onlyCrashed),
		"start the voters that do not respond; if they are lost for good, see 'operator raft recover -help'"),
		way{"recover a survivor that cannot check the token", onlySecure, func(o *operator) {
			o.form()
			survivors, _ := o.loseQuorum(1)
			o.losePower(survivors[0])
			require.NoError(o, os.Remove(filepath.Join(survivors[0].DataDir, "server", "raft", "COMMIT")))
			o.consult(survivors[0].Start())
			require.Contains(o, o.what, "has not accepted the token")
			o.recover(recoverCommand(survivors...), survivors...)
		}},
		way{"start all servers", unreplaced, func(o *operator) {
			o.form()
			each(o.servers, (*Agent).Crash)
			o.logs(o.clients[0], "start them, or check the network")
			o.consult(o.clients[0])
			o.start(o.servers...)
		}})},
	{"data-lost", recoverText, waysToAQuorum(append([]setting{{replaced: true, crashed: true}}, onlyReplaced...),
		"start others that have it; if there are none, see 'operator raft recover -help'")},

	{"", "If another server still has its data, do not start this one yet. Run this command on every survivor " +
		"instead, also here, with the same flags: one -peer for each.", []way{
		{"recover began with the survivor that is behind", allSettings, func(o *operator) {
			o.form()
			survivors, _ := o.loseQuorum(2)
			each(survivors, (*Agent).Stop)
			o.read(survivors[0].run(words(recoverCommand(), "DIR", survivors[0].DataDir)...))
			o.recover(recoverCommand(survivors...), survivors...)
		}},
	}},
	{"recovery-waits", "Start the server if you intend a recovery. Otherwise remove the file first.", []way{
		{"remove the file", unreplaced, func(o *operator) {
			o.form()
			one := o.followers()[:1]
			o.givePeers(one, one)
			o.inspect(one[0])
			require.NoError(o, os.Remove(filepath.Join(one[0].DataDir, "raft", "peers.json")))
			o.start(one...)
		}},
		{"start the server", allSettings, func(o *operator) {
			o.form()
			survivors, _ := o.loseQuorum(1)
			o.givePeers(survivors, survivors)
			o.inspect(survivors[0])
			o.start(survivors...)
		}},
	}},
	{"recovery-incomplete", "Stop each server that peers.json lists and that did not get it, give it the same file, " +
		"and start it. If the old cluster has a leader and shall stay, move the recovered server's data directory " +
		"aside instead." + inviteText, []way{
		{"give the file to the other survivor", allSettings, func(o *operator) {
			o.form()
			survivors, _ := o.loseQuorum(2)
			o.givePeers(survivors[:1], survivors)
			o.start(survivors[0])
			o.logs(survivors[0], "stop them, and give them the same peers.json or 'operator raft recover'")
			for _, a := range survivors {
				o.consult(a)
				require.NotRegexp(o, "two-clusters|quorum-lost|data-lost", a.examine(), "other advice")
			}
			o.givePeers(survivors[1:], survivors)
			o.start(survivors[1])
		}},
		{"keep the old cluster", unreplaced, func(o *operator) {
			o.form()
			two := o.followers()[:2]
			o.givePeers(two[:1], two)
			o.start(two[0])
			o.write(o.clients[0], "meanwhile")
			o.consult(two[0])
			o.startEmpty(two[0])
		}},
	}},

	{"no-leader", "Check that all servers are running: gossip needs up to a minute to notice one that has stopped. " +
		"If they are, open the server port (TCP, 8300) between them, and look for 'raft:' in their logs. Each must " +
		"advertise an address at which the other agents reach it: see advertise_addr.", []way{
		{"set advertise_addr at the founder", onlyOpen, func(o *operator) {
			first, odd := o.servers[0], o.servers[2]
			odd.Config = append(odd.Config, lowestID) // with which it founds the cluster, although nobody reaches it
			wrong, correct := o.advertiseWrongly(odd)
			o.start(o.servers[:3]...)
			o.logs(odd, portOrAddressText)
			require.Contains(o, odd.Log(), "advertised="+wrong+":8300")
			o.consult(odd)
			require.Contains(o, o.what, "advertised: "+wrong+":8300")
			o.isToldOf(first, odd.Name+" at "+wrong+":8301", serverAddressText)
			correct()
			o.form()
		}},
		{"set advertise_addr at the only server", onlyOpen, func(o *operator) {
			odd := o.servers[0]
			odd.Config = append(odd.Config, "bootstrap_expect = 1")
			wrong, correct := o.advertiseWrongly(odd)
			o.start(odd, o.clients[0])
			o.isToldOf(o.clients[0], odd.Name+" at "+wrong+":8301", serverAddressText)
			correct()
			o.form()
		}},
		{"open the port", unreplaced, func(o *operator) {
			o.form()
			open := o.Net.Add(memnet.Rule{Port: 8300, Loss: 1})
			o.logs(o.servers[0], portOrAddressText)
			o.consult(o.servers[0])
			require.Contains(o, o.servers[0].Log(), "raft: no cluster leader")
			open()
		}},
		{"ask the survivor that a replacement names", onlyReplaced, func(o *operator) {
			o.form()
			o.loseQuorum(2)
			o.consult(o.servers[2])
			o.finding, o.text = "data-lost", recoverText
			o.consult(o.named(`Ask the doctor at (\w+) too`))
			o.recoverAsAdvised()
		}},
		{"open the port of a new server", onlyOpen, func(o *operator) {
			o.form()
			deaf := o.addServer()
			open := o.Net.Add(memnet.Rule{To: deaf.Host, Port: 8300, Loss: 1})
			o.logs(deaf.Start(), "they need a leader that reaches this server's port for Raft")
			o.consult(deaf)
			open()
		}},
	}},
	{"not-bootstrapped", "Set the same bootstrap_expect on all servers, start that many, and let each join another " +
		"with retry_join. Open the server port (TCP, 8300) between them. Each must advertise an address at which the " +
		"others reach its gossip port (UDP and TCP, 8301): see advertise_addr.", []way{
		{"set the same number", onlyOpen, func(o *operator) {
			first, odd := o.servers[0], o.servers[1]
			odd.Config = append(odd.Config, "bootstrap_expect = 5")
			o.start(first, odd)
			o.logs(first, "set the same bootstrap_expect on all servers, and restart them")
			o.consult(first)
			odd.Config = append(odd.Config, "bootstrap_expect = 3")
			odd.Restart()
			o.form()
		}},
		{"set the number", onlyOpen, func(o *operator) {
			each(o.servers, func(a *Agent) { a.Config[1] = "server = true" })
			o.start(o.servers...)
			o.logs(o.servers[0], "this server waits to be added by a leader or by a server with bootstrap_expect, so "+
				"let it join one")
			o.consult(o.servers[0])
			each(o.servers, func(a *Agent) { a.Config[1] = "server = true, bootstrap_expect = 3" })
			each(o.servers, (*Agent).Restart)
			o.form()
		}},
		{"start that many", onlyOpen, func(o *operator) {
			o.start(o.servers[:2]...)
			o.logs(o.servers[0], "this server waits until it sees as many servers as bootstrap_expect says, or one "+
				"that has a cluster")
			o.consult(o.servers[0])
			o.form()
		}},
		{"set retry_join", onlyOpen, func(o *operator) {
			each(o.servers, func(a *Agent) { a.Config[0] = retryJoin() })
			o.start(o.servers...)
			o.consult(o.servers[0])
			each(o.servers, func(a *Agent) { a.Config[0] = retryJoin(siteName) })
			each(o.servers, (*Agent).Restart)
			o.form()
		}},
		{"open the port", onlyOpen, func(o *operator) {
			open := o.Net.Add(memnet.Rule{Port: 8300, Loss: 1})
			o.start(o.servers...)
			o.logs(o.servers[0], "open the server port between them, and read the log of the first")
			o.consult(o.servers[0])
			open()
			o.form()
		}},
		{"set advertise_addr", onlyOpen, func(o *operator) {
			first, odd := o.servers[0], o.servers[2]
			odd.Config = append(odd.Config, highestID)
			wrong, correct := o.advertiseWrongly(odd)
			o.start(o.servers[:3]...)
			o.isToldOf(first, odd.Name+" at "+wrong+":8301", wire.UnconfirmedRemedy)
			correct()
			o.form()
		}},
	}},
	{"no-server", "Start the servers. Then run 'join ADDRESS' on the client agent, or set retry_join.", []way{
		{"join", onlyOpen, func(o *operator) {
			client := o.startsAlone()
			o.start(o.servers...)
			client.run(words(o.command("join"), "ADDRESS", o.servers[0].IP.String())...)
			o.form()
		}},
		{"set retry_join", onlyOpen, func(o *operator) {
			client := o.startsAlone()
			client.Config[0] = retryJoin(siteName)
			client.Restart()
			o.form()
		}},
	}},
	{"servers-unreachable", "Start the servers. If they are running, run 'doctor' at one that has data, and check " +
		"retry_join and ports 8300 and 8301. The agent's log has the cause, and its acl.tokens.agent_recovery works " +
		"without servers.", []way{
		{"ask a survivor instead of a replacement", []setting{{secure: true, replaced: true}}, func(o *operator) {
			o.form()
			survivors, _ := o.loseQuorum(2)
			open := o.Net.Add(memnet.Rule{From: o.servers[2].Host, Port: 8300, Loss: 1}) // or a survivor checks the token
			o.consult(o.servers[2])
			open()
			o.finding, o.text = "data-lost", recoverText
			o.consult(survivors[0])
			o.recoverAsAdvised()
		}},
		{"start the servers", onlySecure, func(o *operator) {
			o.form()
			each(o.servers, (*Agent).Crash)
			o.clients[0].Restart()
			o.consult(o.clients[0])
			o.start(o.servers...)
		}},
		{"open the port", onlySecure, func(o *operator) {
			o.form()
			open := o.Net.Add(memnet.Rule{From: o.clients[0].Host, Port: 8300, Loss: 1})
			o.clients[0].Restart()
			o.consult(o.clients[0])
			open()
		}},
	}},
}

const (
	portOrAddressText = "open the server port in both directions, and check that the others reach this server at its " +
		"advertise_addr"
	serverAddressText = "set its advertise_addr to an address that this agent reaches, and open its LAN gossip port " +
		"for UDP and TCP"
)

// advertiseWrongly lets an agent advertise an address that nobody reaches. correct restarts it with the right one.
func (o *operator) advertiseWrongly(a *Agent) (address string, correct func()) {
	right, wrong := a.IP, o.NewIP()
	a.Host.SetAddrs(right, wrong)
	a.IP, a.Config = netip.IPv4Unspecified(), append(a.Config, fmt.Sprintf(`advertise_addr = "%s"`, wrong))
	o.Net.Add(memnet.Rule{Loss: 1, Match: func(p memnet.Packet) bool { return p.To.Addr() == wrong }})
	return wrong.String(), func() {
		a.Stop()
		a.IP, a.Config[len(a.Config)-1] = right, fmt.Sprintf(`advertise_addr = "%s"`, right)
		a.Start()
	}
}

// isToldOf requires that an agent's log and doctor name a member with its address.
func (o *operator) isToldOf(at *Agent, member, logged string) {
	o.Helper()
	o.logs(at, logged)
	require.Contains(o, at.Log(), member)
	o.consult(at)
	require.Contains(o, o.what, member)
}

// startsAlone starts a client agent without retry_join.
func (o *operator) startsAlone() *Agent {
	client := o.clients[0]
	client.Config[0] = retryJoin()
	o.consult(client.Start())
	require.Contains(o, client.run("info"), "use 'join ADDRESS', or set retry_join")
	return client
}

// givePeers stops servers, and gives them a peers.json.
func (s *site) givePeers(to, listed []*Agent) {
	var peers []map[string]string
	for _, a := range listed {
		id, _, _ := strings.Cut(a.file("node-id"), "\n")
		peers = append(peers, map[string]string{"id": id, "address": a.rpcAddr()})
	}
	text, err := json.Marshal(peers)
	require.NoError(s, err)
	for _, a := range to {
		a.Stop()
		require.NoError(s, os.WriteFile(filepath.Join(a.DataDir, "raft", "peers.json"), text, 0o600))
	}
}

func recoverCommand(peers ...*Agent) string {
	command := "operator raft recover -data-dir=DIR"
	for _, a := range peers {
		command += " -peer=" + a.Process().ID() + "=" + a.rpcAddr()
	}
	return command
}

// recoverAsAdvised runs the command that doctor has printed, on the hosts that it has named.
func (o *operator) recoverAsAdvised() {
	o.Helper()
	said := o.find(o.advice, `If only the servers at (.*) have data, run this on each.*\n +(.*)$`)
	o.recover(said[1], slices.DeleteFunc(slices.Clone(o.servers), func(a *Agent) bool {
		return !slices.Contains(strings.Split(said[0], ", "), a.IP.String())
	})...)
}

// recover runs a command on each survivor, and starts them as it says. Where it leaves a choice, those that are behind
// come first.
func (o *operator) recover(command string, survivors ...*Agent) {
	o.Helper()
	each(survivors, (*Agent).Stop)
	time.Sleep(30 * time.Second) // in which replacements must not form a cluster
	said, last := "", map[*Agent][]int{}
	for _, a := range survivors {
		said = a.run(words(command, "DIR", a.DataDir)...)
		for _, text := range o.find(said, `Last entry: +term (\d+), index (\d+)`) {
			n, _ := strconv.Atoi(text)
			last[a] = append(last[a], n)
		}
	}
	order := slices.SortedFunc(slices.Values(survivors), func(a, b *Agent) int { return slices.Compare(last[a], last[b]) })
	if len(survivors) > 2 {
		first, _ := strconv.Atoi(o.find(said, `start only (\d+) of them, including the one whose last entry has the `+
			`highest term, and among those the highest index`)[0])
		order = append(order[:first-1], order[len(order)-1])
	}
	for _, a := range order {
		a.Start()
		time.Sleep(20 * time.Second)
	}
	order[0].awaitLeader()
	o.start(survivors...)
}
