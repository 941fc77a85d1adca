package agenttest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const secondKey = "AAECAwQFBgcICQoLDA0ODw=="

// twoDatacenters have a server each, and the first key.
func twoDatacenters(w *World, s Spec) (one, client, two *Agent) {
	s.Servers, s.Clients, s.Config = 1, 1, withFirstKey
	first := w.Cluster(s)
	s.Datacenter, s.Prefix, s.Primary, s.Clients = "dc2", "dc2-", first, 0
	one, two = first.Servers[0], w.Cluster(s).Servers[0]
	awaitAlive(wanPool, 2, one, two)
	return one, first.Clients[0], two
}

// A rotation goes on without a datacenter, and says so. When that returns, doctor's remedy brings it back.
func TestRotationWithoutADatacenter(t *testing.T) {
	t.Parallel()
	steps := [][]string{{"-install", secondKey, "installed"}, {"-use", secondKey, "made the primary key"},
		{"-remove", firstKey, "removed"}}
	for name, c := range map[string]struct {
		spec         Spec
		missesFrom   int
		left, byFile bool
	}{
		"failed":        {spec: Spec{TLS: true}},
		"left":          {left: true},
		"after install": {missesFrom: 1},
		"with ACLs":     {spec: Spec{ACL: true}},
		"by the file":   {spec: Spec{ACL: true}, byFile: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				one, client, two := twoDatacenters(w, c.spec)
				token := "-token=" + one.Token
				if c.spec.ACL {
					two.awaitText("/v1/acl/tokens", "Initial Management Token", true) // it is replicated
				}
				for _, step := range steps[:c.missesFrom] {
					one.run("keyring", step[0], step[1])
				}
				two.Crash()
				awaitAlive(wanPool, 1, one)
				if c.left {
					one.run("force-leave", "-wan", two.Name+".dc2")
				}
				for _, step := range steps[c.missesFrom:] {
					if c.left {
						require.Contains(w, client.run("keyring", step[0], step[1]), "have left, and have missed this change: dc2.")
						continue
					}
					out := client.refuses("keyring", step[0], step[1])
					require.Contains(w, out, "The key was "+step[2]+" in: WAN, dc1 (LAN). "+
						"These have missed the change, or a part of it: dc2 (LAN).")
					require.NotContains(w, out, step[1])
				}
				if !c.left {
					require.Contains(w, one.finding("datacenter-unreachable", token).Remedy, "Open ports")
				}
				require.Nil(w, one.finding("wan-key-differs", token))

				time.Sleep(2 * time.Minute) // until gossip no longer repeats the commands to the failed server
				two.Start().awaitLeader()
				for _, a := range []*Agent{one, two} {
					a.awaitFinding("wan-key-differs", token)
					require.Nil(w, a.finding("datacenter-unreachable", token))
				}
				if c.missesFrom > 0 { // the two still share a key for requests
					w.await("the log to name the keys", func() bool {
						return strings.Contains(one.Log(), "unless 'doctor' finds that the gossip keys differ")
					})
				}
				if c.byFile { // the server that has missed the rotation also lacks this token
					two.Token = strings.TrimSpace(regexp.MustCompile(`SecretID:(.*)`).FindStringSubmatch(
						one.run("acl", "token", "create", "-policy-name=global-management"))[1])
					two.refuses("keyring", "-install", secondKey)
				}
				followKeyRemedy(w, one, two, c.byFile)
				for _, a := range []*Agent{one, two} {
					a.awaitText("/v1/agent/self", "wan_other_keys", false)
					require.NotContains(w, a.run("keyring", "-list"), firstKey)
					require.NotContains(w, a.Log(), secondKey)
				}
				one.run("kv", "put", "-datacenter=dc2", "a", "b")
				two.run("kv", "put", "-datacenter=dc1", "a", "b")
			})
		})
	}
}

// followKeyRemedy runs the commands that doctor prints.
func followKeyRemedy(w *World, rotated, missed *Agent, byFile bool) {
	remedy := rotated.finding("wan-key-differs", "-token="+rotated.Token).Remedy
	commands := regexp.MustCompile(`'\S+ ([^']+)'`).FindAllStringSubmatch(remedy, -1)
	require.Len(w, commands, 5, remedy)
	key := regexp.MustCompile(`(\S+) \[`).FindStringSubmatch(rotated.run(strings.Fields(commands[0][1])...))[1]
	if byFile {
		file := regexp.MustCompile(`serf/\S+`).FindString(remedy)
		missed.Stop()
		require.NoError(w, os.WriteFile(filepath.Join(missed.DataDir, file), []byte(rotated.file(file)), 0o600))
		missed.Start().awaitLeader()
		w.await("the token to be known", func() bool {
			_, code := missed.CLI("acl", "token", "read", "-self")
			return code == 0
		})
	}
	fill := strings.NewReplacer("NEW", key, "OLD", firstKey, "ADDRESS", rotated.IP.String())
	for i, command := range commands[1:] {
		out, code := missed.CLI(strings.Fields(fill.Replace(command[1]))...)
		require.True(w, code == 0 || i < 2 && strings.Contains(out, "a part of it: dc1 (LAN)."), "%s: %s", command[1], out)
	}
	awaitAlive(wanPool, 2, rotated, missed)
}

// A datacenter that runs behind closed ports gets the advice about ports, also after a rotation.
func TestClosedPortsAreNotBlamedOnTheKey(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		one, _, two := twoDatacenters(w, Spec{})
		one.run("keyring", "-install", secondKey)
		one.run("keyring", "-use", secondKey)
		two.CutFrom(one)
		awaitAlive(wanPool, 1, one, two)
		for _, a := range []*Agent{one, two} {
			a.awaitFinding("datacenter-unreachable")
			require.Nil(w, a.finding("wan-key-differs"))
		}
	})
}

// While gossip still takes a silent datacenter for alive, the WAN pool refuses what the LAN pool does.
func TestKeysBesideASilentDatacenter(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		one, _, two := twoDatacenters(w, Spec{})
		one.run("keyring", "-install", secondKey)
		one.Config = append(one.Config, `gossip_wan { probe_interval = "10m" }`)
		one.Restart()
		one.awaitLeader()
		awaitAlive(wanPool, 2, one, two)
		two.CutFrom(one)
		r := one.Do(patience, "PUT", "/v1/operator/keyring", `{"Key": "`+secondKey+`"}`)
		require.Equal(w, 500, r.Status)
		require.Contains(w, r.Body, "The key was made the primary key in: dc1 (LAN). "+
			"These have missed the change, or a part of it: WAN, dc2 (LAN).")
		require.Contains(w, one.run("keyring", "-list-primary", "-local-only"), secondKey)
	})
}

// Messages with another key say nothing about a server that does not respond, because anybody may have sent them.
func TestAStrangersKeyIsNotBlamedOnAnAbsentDatacenter(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		one, _, two := twoDatacenters(w, Spec{})
		one.Crash()
		two.Crash()
		two.Start().awaitLeader()
		stranger := w.Cluster(Spec{Datacenter: "dc9", Prefix: "dc9-", Servers: 1, Encrypt: true,
			ServerConfig: "retry_join_wan = " + addresses([]*Agent{two})}).Servers[0]
		stranger.awaitFinding("wan-key-differs")
		time.Sleep(time.Minute) // several rounds of probes
		require.Contains(w, two.Log(), "encrypted with a key that is not in")
		require.Nil(w, two.finding("wan-key-differs"))
		require.NotNil(w, two.finding("datacenter-unreachable"))
	})
}

// A change of keys names the failed servers of a datacenter that still responds, and counts those that have made it.
func TestKeysBesideAbsentMembers(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		first := w.Cluster(Spec{Servers: 1, Clients: 1, Config: withFirstKey})
		second := w.Cluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Primary: first, Servers: 3, Config: withFirstKey,
			ServerConfig: "autopilot { cleanup_dead_servers = false }"})
		one, gone := first.Servers[0], second.Followers()[0]
		awaitAlive(wanPool, 4, one)
		gone.Crash()
		awaitAlive(wanPool, 3, one)
		require.Contains(w, one.run("keyring", "-install", secondKey), gone.Name+".dc2")

		one.Config = append(one.Config, `gossip_lan { probe_interval = "10m" }`)
		one.Restart()
		one.awaitLeader()
		awaitAlive(lanPool, 2, one)
		first.Clients[0].Crash()
		require.Contains(w, one.refuses("keyring", "-install", secondKey), "the key was installed on 1 of them")
	})
}
