package agenttest

import (
	"bytes"
	"os"
	"path/filepath"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

var logEndRemedies = []remedy{
	{"log-end-lost", "Test its disk, and start all servers: one that has the writes brings them back. If there is still " +
		"no leader, ask the doctor at that server for the 'operator raft recover' that gives them up. A cluster's only " +
		"server has given them up: repeat your last writes, and restart it to clear this finding.", []way{
		{"start the others", onlyOpen, func(o *operator) {
			o.damageLastWrite(o.servers[0])
			o.consult(o.servers[0].Start())
			o.start(o.servers...)
		}},
		{"give the writes up", unreplaced, func(o *operator) {
			o.damageLastWrite(o.servers...)
			o.start(o.servers...)
			o.logs(o.servers[0], "start the other servers, and open the server port in both directions; to give those "+
				"writes up, see 'operator raft recover -help'")
			o.consult(o.clients[0])
			o.finding, o.text = "data-lost", recoverText
			o.consult(o.named(`The server (\w+) has lost`))
			o.recoverAsAdvised()
			o.repeatLastWrite()
		}},
		{"restart the only server", onlyOpen, func(o *operator) { o.restartOnlyServer() }},
		{"restart the only server without its records", onlyOpen, func(o *operator) {
			o.restartOnlyServer("COMMIT", "COMMIT.copy")
		}},
	}},
}

// restartOnlyServer follows the advice for a server that has lost its last write, and some files of its log.
func (o *operator) restartOnlyServer(lostFiles ...string) {
	only := o.servers[0]
	only.Config = append(only.Config, "bootstrap_expect = 1")
	o.setServers(only)
	o.damageLastWrite(only)
	for _, name := range lostFiles {
		require.NoError(o, os.Remove(filepath.Join(only.DataDir, "server/raft", name)))
	}
	o.start(only)
	o.repeatLastWrite()
	o.consult(o.clients[0])
	only.Restart()
}

const lastKey = "in-the-last-batch"

// damageLastWrite forms the cluster, makes a write, kills all servers, and flips a bit of that write in the logs of some.
func (o *operator) damageLastWrite(damaged ...*Agent) {
	each(o.all(), func(a *Agent) { a.Config = append(a.Config, "disable_coordinates = true") })
	o.form()
	time.Sleep(time.Minute) // until the agents have nothing more to write
	o.write(o.leader(), lastKey)
	each(damaged, func(a *Agent) { a.awaitBody("/v1/kv/"+lastKey+"?stale&raw", "x") })
	var restores []func()
	each(o.servers, func(a *Agent) { restores = append(restores, a.freezeData()) })
	each(o.servers, (*Agent).Crash)
	for _, restore := range restores {
		restore()
	}
	for _, a := range damaged {
		path := filepath.Join(a.DataDir, "server/raft/0000000000000001.log")
		log, err := os.ReadFile(path)
		require.NoError(o, err)
		log[bytes.LastIndex(log, []byte(lastKey))] ^= 1
		require.NoError(o, os.WriteFile(path, log, 0o600))
	}
}

func (o *operator) repeatLastWrite() {
	o.await("the loss to show", func() bool { return o.clients[0].Try("GET", "/v1/kv/"+lastKey, "").Status == 404 })
	o.write(o.clients[0], lastKey)
}

// freezeData returns a function that gives a stopped agent the files that it has now, as if it had been killed. Crash
// alone lets it flush its state.
func (a *Agent) freezeData() (restore func()) {
	synctest.Wait()
	frozen := a.DataDir + ".frozen"
	require.NoError(a.w, os.CopyFS(frozen, os.DirFS(a.DataDir)))
	return func() {
		removeFolder(a.w, a.DataDir)
		require.NoError(a.w, os.Rename(frozen, a.DataDir))
	}
}
