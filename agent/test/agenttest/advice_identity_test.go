package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/stretchr/testify/require"
)

var identityRemedies = []remedy{
	{"server-replaced", "Move the directory aside, and start the server: it joins the recovered cluster. The old data " +
		"may have writes that the recovery lost." + inviteText, []way{
		{"move it aside", allSettings, func(o *operator) {
			back := o.fence(1)[0]
			o.inspect(back)
			o.startEmpty(back)
		}},
	}},
	{"", "To join the new cluster, move this server's data directory aside and start it again; with secure, give it a " +
		"join secret from 'invite -server -data-dir=DIR' on a running server. To read the old data, run 'operator " +
		"raft recover' on a copy, on a separate network", []way{
		{"a quorum of lost servers returns", allSettings, func(o *operator) {
			back := o.fence(3)
			o.read(fmt.Sprint(back[0].TryStart()))
			o.startEmpty(back...)
		}},
		{"read a lost server's data", unreplaced, func(o *operator) {
			back := o.fence(1)[0]
			o.read(back.Log())
			clone := o.newAgent(back.Name, back.Config...)
			o.Net.Cut(clone.Host, nil)
			require.NoError(o, os.CopyFS(clone.DataDir, os.DirFS(back.DataDir)))
			clone.run(append(words(o.command("operator")), "-data-dir="+clone.DataDir)...)
			clone.Start().awaitBody("/v1/kv/first?raw", "x")
			require.Equal(o, 404, clone.Try("GET", "/v1/kv/recovered", "").Status)
		}},
	}},

	{"two-clusters", "Delete no data. Save a snapshot of each cluster, and choose one to keep: 'kv export " +
		"-snapshot=FILE' prints the keys of the other. Stop the other's servers, move their data directories aside, and " +
		"start them. If the other has another ID, set replaces_cluster to it at the servers that you keep, and reload " +
		"them, so that its client agents follow." + inviteText, []way{
		{"keep the recovered cluster", allSettings, func(o *operator) {
			recovered, _ := o.splitByReturn()
			o.keep(recovered)
		}},
		{"keep the old cluster", allSettings, func(o *operator) {
			_, old := o.splitByReturn()
			o.keep(old)
		}},
		{"keep the rebuilt cluster", onlySecure, func(o *operator) {
			old, backup := o.switchServers()
			both := o.token // the snapshot has it
			o.logIn()
			o.restore(backup)
			o.awaitCluster()
			each(o.agents, func(a *Agent) { a.Token = both })
			o.start(old...)
			o.write(old[0], "at-the-old-one")
			o.consult(old[0])
			o.consult(o.clients[0])
			o.setServers(slices.Concat(o.servers, old)...)
			o.keep(o.servers[0])
		}},
		{"keep the recovery that is behind", allSettings, func(o *operator) {
			o.form()
			survivors, _ := o.loseQuorum(2)
			heal := o.isolate(survivors[1], o.clients[1])
			o.recover(recoverCommand(), survivors[0])
			o.recover(recoverCommand(), survivors[1])
			o.writeOnBothSides(heal)
			o.keep(survivors[0])
		}},
	}},

	{"waits-for-lost", "Start the old servers, or finish their recovery. Only if all are lost for good, stop the new " +
		"ones, empty their data directories, and put a backup into each as initial.snap. Then start them with " +
		"replaces_cluster set to that cluster's ID. Without a backup they form an empty cluster.", []way{
		{"give them up", onlyReplaced, func(o *operator) {
			survivors, _, backup := o.leaveReplacementsWaiting()
			o.drop(survivors...)
			id := o.find(o.clients[0].Log(), `member of a cluster: cluster=(\S+)`)[0]
			if !o.secure {
				require.Equal(o, id, o.find(o.what, `cluster: ([^;)]+)`)[0])
			}
			o.rebuildFrom(backup, id)
		}},
		{"start the old servers", onlyReplaced, func(o *operator) {
			survivors, lost, _ := o.leaveReplacementsWaiting()
			o.bringBack(append(lost, survivors...)...)
		}},
		{"finish the recovery", onlyReplaced, func(o *operator) {
			survivors, _, _ := o.leaveReplacementsWaiting()
			o.recover(recoverCommand(survivors...), survivors...)
		}},
	}},
	{"", "If no other server has the data, start with an empty data directory and restore a snapshot", []way{
		{"all logs are corrupt", unreplaced, func(o *operator) {
			o.form()
			backup := o.backUp(o.clients[0])
			o.corrupt(o.servers...)
			o.start(o.servers...)
			o.read(o.servers[0].Log())
			o.rebuild()
			o.restore(backup)
		}},
	}},

	{"cluster-gone", "Start its own servers, with their volumes. If the others replace them, restore a backup there, or " +
		"set replaces_cluster to the ID of its cluster at those, and reload them: all client agents then follow. To move " +
		"only this one, run 'join -switch-cluster ADDRESS' there.", []way{
		{"mount the volumes", onlyOpen, func(o *operator) {
			o.refuseEmptyServers()
			o.mountVolumes()
			o.awaitGauge(o.clients[0], "cluster.data_gone", 0)
		}},
		{"restore", onlyOpen, func(o *operator) { o.restore(o.refuseEmptyServers()) }},
		{"set replaces_cluster", onlyOpen, func(o *operator) {
			o.switchServers()
			o.consult(o.clients[0])
			id := o.find(o.what, `Its cluster is (\S+)\.`)[0]
			o.logs(o.clients[0], fmt.Sprintf("start its own servers, with their volumes. If the others replace them, "+
				"restore a backup there, or set replaces_cluster = %q and reload", id))
			o.replaceCluster(id)
		}},
		{"switch", onlyOpen, func(o *operator) {
			o.switchServers()
			for _, a := range o.clients {
				o.consult(a)
				a.run(words(o.command("join"), "ADDRESS", o.find(o.what, `refused: \w+ at ([\d.]+)`)[0])...)
			}
		}},
		{"start its own servers", onlyOpen, func(o *operator) {
			old, _ := o.switchServers()
			o.consult(o.clients[0])
			o.setServers(old...)
			o.start(old...)
			o.keys = []string{"first"}
		}},
	}},
	{"credentials-refused", "If these servers replace lost ones, restore a snapshot there. If the agent is newer than " +
		"the snapshot, or there is none, run 'invite -data-dir=DIR' on one of them, and restart the agent with the " +
		"new join secret. Then register those of its services again whose tokens are lost.", []way{
		{"restore", onlySecure, func(o *operator) {
			_, backup := o.switchServers()
			o.consult(o.clients[0])
			require.NotRegexp(o, "quorum-lost|no-server|no-leader", o.clients[0].examine(), "other advice")
			o.logIn()
			o.restore(backup)
			o.keys = []string{"first"}
		}},
		{"invite", onlySecure, func(o *operator) {
			o.switchServers()
			o.clients[0].Restart() // it forgets the operator's token
			o.consult(o.clients[0])
			o.logIn()
			o.invite(o.command("invite"))
			each(o.clients, (*Agent).Restart)
			o.register()
		}},
	}},

	{"wan-refused", "If the new cluster replaces a datacenter, stop the old servers. Then set replaces_cluster at the " +
		"new ones to the known ID, which the doctor prints at the refusing server, and reload them. Gossip may need " +
		"some minutes to find that the old servers are gone, unless you run 'force-leave -wan NAME.DATACENTER' for " +
		"each at the refusing server. If it replaces none, give the new cluster another datacenter name.", []way{
		{"set replaces_cluster", onlyOpen, func(o *operator) {
			far, _ := o.replaceInWAN()
			o.Within(10*time.Minute, "the new cluster", shows(far, "/v1/kv/new?dc=dc1", "new"))
		}},
		{"set replaces_cluster, and force-leave", onlyOpen, func(o *operator) {
			far, old := o.replaceInWAN()
			for _, a := range old {
				far.run(words(o.command("force-leave"), "NAME.DATACENTER", a.Name+".dc1")...)
			}
			o.Within(2*time.Minute, "the new cluster", shows(far, "/v1/kv/new?dc=dc1", "new"))
		}},
		{"rename the datacenter", onlyOpen, func(o *operator) {
			far := o.addDatacenter("dc2")
			o.form()
			twin := o.NewAgent("twin", "server = true, bootstrap_expect = 1", "retry_join_wan = "+addresses([]*Agent{far}))
			o.consult(twin.Start())
			twin.Config = append(twin.Config, `datacenter = "dc3"`)
			twin.Restart()
			twin.awaitBody("/v1/kv/first?raw&dc=dc1", "x")
		}},
	}},
	{"other-cluster", "To move a client agent there, run 'join -switch-cluster ADDRESS' at it. Otherwise remove the " +
		"other cluster's addresses from retry_join, on both sides, and give each cluster its own gossip key.", []way{
		{"switch", onlyOpen, func(o *operator) {
			stray := o.addStranger()
			o.consult(stray)
			stray.run(words(o.command("join"), "ADDRESS", o.find(o.what, `\w+ at ([\d.]+)`)[0])...)
			o.clients = append(o.clients, stray)
		}},
		{"remove the addresses", onlyOpen, func(o *operator) {
			stray := o.addStranger()
			o.consult(stray)
			stray.Config[0] = retryJoin(strangerName)
			stray.Restart()
			stray.awaitLeader()
			require.NotContains(o, fmt.Sprint(stray.examine()), o.finding)
		}},
	}},
	{"", "of another cluster. To move this agent there, use 'join -switch-cluster ADDRESS'", []way{
		{"a client agent joins another cluster", onlyOpen, func(o *operator) {
			stray, address := o.addStranger(), o.servers[0].IP.String()
			o.read(stray.refuses("join", address))
			stray.run(words(o.command("join"), "ADDRESS", address)...)
			o.clients = append(o.clients, stray)
		}},
	}},
	{"", "of another cluster, and a server joins one only with an empty data directory", []way{
		{"a server joins another cluster", onlyOpen, func(o *operator) {
			o.form()
			stray, address := o.NewAgent("stray", "server = true, bootstrap_expect = 1").Start(), o.servers[0].IP.String()
			stray.awaitLeader()
			o.read(stray.refuses("join", address))
			o.moveAside(stray)
			stray.Config = append(stray.Config, retryJoin(address))
			o.bringBack(stray)
		}},
	}},
}

// fence recovers the site, and starts some of the lost servers with their data. They exit.
func (o *operator) fence(returning int) []*Agent {
	o.form()
	survivors, lost := o.loseQuorum(2)
	o.recover(recoverCommand(survivors...), survivors...)
	o.write(survivors[0], "recovered")
	o.start(lost[:returning]...)
	for _, a := range lost[:returning] {
		o.await("the end of "+a.Name, func() bool { return !a.Running() })
		require.Equal(o, 1, a.Process().ExitCode())
	}
	return lost[:returning]
}

// isolate cuts some hosts off from all others.
func (s *site) isolate(side ...*Agent) (heal func()) {
	var heals []func()
	for _, a := range side {
		for _, b := range without(s.agents, side...) {
			heals = append(heals, s.Net.Cut(a.Host, b.Host))
		}
	}
	return func() {
		for _, heal := range heals {
			heal()
		}
	}
}

// splitByReturn recovers the site, while the lost servers return behind a partition, with a client agent. It returns a
// server of each side.
func (o *operator) splitByReturn() (recovered, old *Agent) {
	o.form()
	survivors, lost := o.loseQuorum(2)
	heal := o.isolate(append(lost, o.clients[1])...)
	o.recover(recoverCommand(survivors...), survivors...)
	o.bringBack(lost...)
	o.writeOnBothSides(heal)
	return survivors[0], lost[0]
}

// writeOnBothSides gives each of two clusters a write of its own, and then lets them meet.
func (o *operator) writeOnBothSides(heal func()) {
	each(o.clients, func(a *Agent) { o.write(a, "side-of-"+a.Name) })
	time.Sleep(time.Minute)
	heal()
}

// keep abandons the other one of two clusters, and imports its keys.
func (o *operator) keep(kept *Agent) {
	o.consult(kept)
	clusters := regexp.MustCompile(`Cluster ([^ ,:]+)`).FindAllStringSubmatch(o.what, -1)
	require.Len(o, clusters, 2, o.what)
	id := clusters[slices.IndexFunc(clusters, func(c []string) bool { return c[1] != kept.clusterID() })][1]
	others := slices.DeleteFunc(slices.Clone(o.servers), func(a *Agent) bool { return a.clusterID() != id })
	keys := filepath.Join(o.dir, "keys.json")
	exported := kept.run(words(o.command("kv export"), "FILE", o.backUp(others[0]))...)
	require.NoError(o, os.WriteFile(keys, []byte(exported), 0o600))
	o.startEmpty(others...)
	o.replaceCluster(id, others...)
	kept.run("kv", "import", "@"+keys)
}

// replaceCluster sets replaces_cluster at the servers, except for some, and reloads them as SIGHUP does.
func (s *site) replaceCluster(id string, except ...*Agent) {
	for _, a := range without(s.servers, except...) {
		a.Config = append(a.Config, fmt.Sprintf("replaces_cluster = %q", id))
		require.NoError(s, a.Process().Reload(s.Context()))
	}
}

// leaveReplacementsWaiting stops the survivors of a lost quorum. Only a log can tell of that with secure, because no
// server checks tokens.
func (o *operator) leaveReplacementsWaiting() (survivors, lost []*Agent, backup string) {
	o.form()
	id := o.clients[0].clusterID()
	survivors, lost = o.loseQuorum(2)
	backup = o.backUp(survivors[1], "-stale")
	each(survivors, (*Agent).Crash)
	const remedy = "start them, or finish their recovery. If all of them are lost for good, "
	if o.secure {
		o.logs(o.servers[2], remedy+"empty the data directories of all new servers, and start them")
		o.advice = remedy
	} else {
		o.logs(o.servers[2], fmt.Sprintf(remedy+"set replaces_cluster = %q and reload at every new server", id))
		o.consult(o.servers[2])
	}
	return survivors, lost, backup
}

// rebuild starts all servers with empty data directories.
func (s *site) rebuild() {
	s.moveAside(s.servers...)
	s.start(s.servers...)
	s.logIn()
}

func (s *site) restore(args ...string) {
	s.servers[0].awaitLeader()
	s.await("the restore", func() bool {
		_, code := s.servers[0].CLI(append([]string{"snapshot", "restore"}, args...)...)
		return code == 0
	})
}

// switchServers loses all servers. The site's name then leads to a cluster that has formed elsewhere, without any keys.
func (o *operator) switchServers() (old []*Agent, backup string) {
	o.form()
	old, backup = o.servers, o.backUp(o.clients[0])
	o.drop(old...)
	for range 5 {
		o.addServer()
	}
	heal := o.isolate(o.servers...)
	o.start(o.servers...)
	each(o.servers, (*Agent).awaitLeader)
	heal()
	o.keys = nil
	return old, backup
}

// addDatacenter starts the only server of a datacenter that joins the site's WAN pool.
func (s *site) addDatacenter(name string) *Agent {
	return s.NewAgent(name, fmt.Sprintf("server = true, bootstrap_expect = 1, datacenter = %q, retry_join_wan = [%q]",
		name, siteName)).Start()
}

// replaceInWAN lets another datacenter refuse the site's new servers, and gives them the ID that it knows.
func (o *operator) replaceInWAN() (far *Agent, old []*Agent) {
	far = o.addDatacenter("dc2")
	old, _ = o.switchServers()
	o.write(o.servers[0], "new")
	o.servers[0].run("join", "-wan", far.IP.String())
	o.consult(o.servers[0])
	o.consult(far)
	id := o.find(o.what, `The known cluster is (\S+)\.`)[0]
	require.Contains(o, far.Log(), fmt.Sprintf("set replaces_cluster = %q at its servers", id))
	o.replaceCluster(id)
	return far, old
}

const strangerName = "stranger.example"

// addStranger starts another cluster, and returns its client agent. That also has the site in its retry_join.
func (o *operator) addStranger() *Agent {
	o.form()
	o.Net.SetName(strangerName, o.NewAgent("stranger", "server = true, bootstrap_expect = 1").Start().IP)
	stray := o.NewAgent("stray", retryJoin(strangerName)).Start()
	o.await("the cluster of "+stray.Name, func() bool { return stray.clusterID() != "" })
	stray.Put("/v1/agent/service/register", `{"Name": "web"}`)
	stray.Config[0] = retryJoin(strangerName, siteName)
	stray.Restart()
	stray.awaitLeader()
	return stray
}
