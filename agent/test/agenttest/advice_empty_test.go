package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/stretchr/testify/require"
)

// emptyRemedies are those for servers that have started without their data.
var emptyRemedies = []remedy{
	{"primary-emptied", "Start the primary's servers with their former volumes, or restore a backup there. To accept " +
		"the loss, set replaces_cluster to the lost cluster at the primary's servers, and reload them: the secondaries " +
		"then delete their former intentions and ACLs, and take the new CA.", []way{
		{"mount the volumes", onlyOpen, func(o *operator) {
			far, _ := o.emptyPrimary()
			o.mountVolumes()
			o.requireFollower(far, false)
		}},
		{"restore", onlyOpen, func(o *operator) {
			far, backup := o.emptyPrimary()
			o.restore(o.servers[0].overwriteFlag(), backup) // the new primary has an intention of its own
			o.requireFollower(far, false)
		}},
		{"rebuild by the guide", onlyOpen, func(o *operator) {
			far, backup := o.emptyPrimary()
			each(o.servers, func(a *Agent) { removeFolder(o.World, a.DataDir+".old") })
			before := far.Get("/v1/config/service-intentions/db")
			o.rebuildFrom(backup, o.servers[0].clusterID())
			o.requireFollower(far, false)
			require.Equal(o, before, far.Get("/v1/config/service-intentions/db"), "it was never deleted")
		}},
		{"accept the loss", onlyOpen, func(o *operator) {
			far, _ := o.emptyPrimary()
			o.acceptLoss()
			o.requireFollower(far, true)
		}},
	}},
}

// refuseEmptyServers starts all servers without their volumes, and lets them form a cluster before they meet an agent.
// A client agent must refuse them, also after a restart, and name the remedies.
func (o *operator) refuseEmptyServers() (backup string) {
	o.form()
	client := o.clients[0]
	backup = o.backUp(client)
	o.rebuildApart()
	client.Restart()
	o.consult(client)
	o.awaitGauge(client, "cluster.data_gone", 1)
	for _, method := range []string{"GET", "PUT"} {
		r := client.Do(time.Minute, method, "/v1/kv/first", "")
		require.Equal(o, 500, r.Status)
		require.Regexp(o, "with their volumes.*restore a backup.*replaces_cluster.*: No known Consul servers$", r.Body)
	}
	client.Get("/v1/agent/services")
	return backup
}

// rebuildApart is rebuild, with servers that meet no other agent until they have a leader.
func (s *site) rebuildApart() {
	s.moveAside(s.servers...)
	heal := s.isolate(s.servers...)
	s.start(s.servers...)
	each(s.servers, (*Agent).awaitLeader)
	heal()
	s.logIn()
}

const webToDB = "/v1/connect/intentions/check?source=web&destination=db"

// emptyPrimary starts the servers without their volumes, beside a secondary datacenter that denies a call.
func (o *operator) emptyPrimary() (far *Agent, backup string) {
	o.form()
	far = o.NewAgent("far", `server = true, bootstrap_expect = 1, datacenter = "dc2", primary_datacenter = "dc1"`,
		fmt.Sprintf("retry_join_wan = [%q]", siteName)).Start()
	o.servers[0].run("intention", "create", "-deny", "web", "db")
	o.requireFollower(far, false)
	roots := far.Get("/v1/connect/ca/roots")
	backup = o.backUp(o.clients[0])
	o.rebuildApart()
	o.consult(far)
	far.Restart()
	o.servers[0].run("intention", "create", "-deny", "web", "cache")
	o.await("the new intention", shows(far, "/v1/config/service-intentions", "cache"))
	time.Sleep(35 * time.Second) // the CA has looked at the primary's roots by then
	o.awaitGauge(far, "primary_emptied", 1)
	require.Contains(o, far.Get(webToDB), "false")
	require.Equal(o, roots, far.Get("/v1/connect/ca/roots"))
	require.Contains(o, far.Get("/v1/agent/connect/ca/leaf/web"), "CERTIFICATE")
	return far, backup
}

// requireFollower waits until a secondary datacenter has the site's root and intentions, and reports no loss.
func (o *operator) requireFollower(far *Agent, allowed bool) {
	o.Helper()
	o.awaitGauge(far, "primary_emptied", 0)
	o.await("the root", func() bool { return activeRoot(far) != "" && activeRoot(far) == activeRoot(o.servers[0]) })
	o.await("the intention", shows(far, webToDB, fmt.Sprint(allowed)))
	require.NotRegexp(o, o.finding, far.examine())
}

func (o *operator) acceptLoss() {
	o.replaceCluster(o.find(o.what, `The lost cluster is (\S+)\.`)[0])
	o.keys = nil
}

func (s *site) awaitGauge(a *Agent, name string, value int) {
	s.Helper()
	gauge := regexp.MustCompile(fmt.Sprintf(`%s",\s*"Value":\s*%d\b`, name, value))
	s.await(gauge.String()+" at "+a.Name, func() bool {
		time.Sleep(time.Second)
		return gauge.MatchString(a.Try("GET", "/v1/agent/metrics", "").Body)
	})
}

// mountVolumes undoes moveAside for all servers, and starts them.
func (s *site) mountVolumes() {
	for _, a := range s.servers {
		a.Stop()
		removeFolder(s.World, a.DataDir)
		require.NoError(s, os.Rename(a.DataDir+".old", a.DataDir))
	}
	s.start(s.servers...)
}

// rebuildFrom starts all servers with nothing but a backup, in place of a cluster.
func (s *site) rebuildFrom(backup, lost string) {
	s.moveAside(s.servers...)
	for _, a := range s.servers {
		s.placeInitial(backup, a)
		a.Config = append(a.Config, fmt.Sprintf("replaces_cluster = %q", lost))
	}
	s.start(s.servers...)
	s.logIn()
}

func (s *site) placeInitial(backup string, a *Agent) {
	require.NoError(s, os.MkdirAll(a.DataDir, 0o700))
	require.NoError(s, os.Link(backup, filepath.Join(a.DataDir, "initial.snap")))
}
