package agenttest

import (
	"time"

	"github.com/stretchr/testify/require"
)

// peersRemedies are about empty replacements among the peers of a recovery.
var peersRemedies = []remedy{
	{"", "recover only the servers that have data, and start this one without peers.json", []way{
		{"recover is run on a replacement", onlyReplaced, func(o *operator) {
			o.form()
			survivors, _ := o.loseQuorum(2)
			empty := o.servers[2]
			empty.Stop()
			command := recoverCommand(o.servers...)
			o.read(empty.refuses(words(command, "DIR", empty.DataDir)...))
			empty.Start()
			o.recover(command, survivors...)
		}},
	}},
	{"", "1. Stop all servers that still have their data, the survivors. Make sure that the lost servers stay down. " +
		"2. Write the same peers.json on each survivor. List all survivors, and no lost server. Empty replacements " +
		"may keep running, and need no file: they join by themselves, whether it lists them or not.", []way{
		{"peers.json lists the replacements", onlyReplaced, recoversByFile(2, 5, 2)},
		{"peers.json lists the replacements of one survivor", onlyReplaced, recoversByFile(1, 5, 1)},
		{"peers.json lists one replacement", onlyReplaced, recoversByFile(2, 3, 2)},
		{"peers.json is also on the replacements", onlyReplaced, recoversByFile(2, 5, 5)},
		{"peers.json lists the survivors", allSettings, recoversByFile(2, 2, 2)},
	}},
}

// recoversByFile follows peers.info. The file lists the first servers, and the first of those get it. The survivor that
// has the last write starts late, so the others have time to elect a leader without it.
func recoversByFile(surviving, listed, given int) func(*operator) {
	return func(o *operator) {
		o.form()
		survivors, _ := o.loseQuorum(surviving)
		o.read(survivors[0].file("raft", "peers.info"))
		o.givePeers(o.servers[:given], o.servers[:listed])
		o.start(without(o.servers, survivors[surviving-1])...)
		time.Sleep(time.Minute)
		require.Nil(o, o.servers[len(o.servers)-1].raftServers(), "a leader without the last write")
		o.start(o.servers...)
		o.Within(30*time.Second, "a write", func() bool { return survivors[0].Try("PUT", "/v1/kv/k", "").OK() })
	}
}
