package agenttest

import (
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/internal/nesting"
	"concord/internal/test/golden"
)

// dataFile describes files of a data directory. Its texts have apostrophes in place of backticks.
type dataFile struct {
	pattern string // also matches all files below a directory
	// rare says which agents have the file, if none of those in the test does.
	rare string
	what string
}

var dataFiles = []dataFile{
	{"node-id", "", "The ID of the node."},
	{"agent.lock", "", "The lock that keeps a second agent out of the directory."},
	{"acl-tokens.json", "", "**Secret.** With 'acl.enable_token_persistence': the agent tokens that were set over the " +
		"API, in the format of Consul."},
	{"acl-bootstrap-reset", "servers", "Written by an operator, to allow another ACL bootstrap."},
	{"auto-config.json", "client agents", "**Secret.** With 'auto_config': the certificate, its private key, and the " +
		"settings that the servers sent."},
	{"initial.snap*", "servers", "**Secret.** Placed by an operator: a snapshot that a new cluster " +
		"[loads at its first start](guides/from-consul-details.md#start-concord-by-hand). The server appends '.loading', and then '.loaded'."},
	{"dns-answers.json", "client agents", "**Secret.** With 'dns_config.stale_if_error': the " +
		"[last DNS answers](guides/dns.md#stale-answers-during-an-outage). It has the IDs of the prepared queries that " +
		"were asked for, and the 'Meta' of their services. It may be removed while the agent is stopped."},
	{"snapshot-*.load", "all agents", "**Secret.** The copy of a snapshot that an old agent was restoring when " +
		"it was killed. The agent removes it when it starts."},
	{"server_metadata.json", "", "When the server last ran, for 'server_rejoin_age_max', and when it started."},
	{"secure/ca.pem", "", "With 'secure': the certificate of the agent CA."},
	{"secure/member.json", "", "**Secret.** With 'secure': the gossip key and the agent token. On a server also the " +
		"private key of the agent CA, and its token is a management token."},
	{"secure/server.pem", "", "With 'secure': the certificate of the server."},
	{"secure/server-key.pem", "", "**Secret.** The private key of that certificate."},
	{"secure/invitation.json", "", "**Secret.** With 'secure': the current join secret, and when it expires."},
	{"secure/operator-token", "", "**Secret.** With 'secure', on the first server only: a management token. The file is " +
		"named 'operator-token.new' until the token is valid."},
	{"serf/member", "", "The name and address of the agent in the LAN pool. They reveal a copied data directory. " +
		"It also has the version that ran last, by which an agent knows its [first start](guides/upgrade.md#older-agents)."},
	{"serf/address", "", "The advertised address if it has been on an interface, and whether its loss has failed instances."},
	{"serf/incarnation", "", "The incarnation of the agent in the LAN pool."},
	{"serf/peers", "", "Address, name and ID of up to 512 members, also failed ones, which the agent rejoins after a restart."},
	{"serf/event-clock", "", "The Lamport time of the next user event, so that no event is delivered again."},
	{"serf/cluster", "", "The cluster ID, or only the gossip pool before that, with its servers, seeds and " +
		"neighbours. On a server that a recovery replaced, also the successor. On a server of a secondary datacenter, " +
		"also the cluster of the primary, and its former clusters whose data is gone."},
	{"serf/founded", "client agents", "The cluster ID, if that cluster began with 'dns_config.stale_if_error' " +
		"on by default."},
	{"serf/servers", "", "With 'bootstrap': the servers that have joined, so that no second cluster is formed."},
	{"serf/only-server", "", "With 'bootstrap': says that the cluster has no other server. It is removed before one is added."},
	{"serf/remote-incarnation", "", "The incarnation of the server in the WAN pool."},
	{"serf/remote-peers", "", "Up to 512 members of the WAN pool, in the same form."},
	{"serf/consul-agents", "servers", "The addresses of Consul agents, or that the cluster is a rehearsal."},
	{"serf/local.keyring", "", "**Secret.** With gossip encryption: the keys of the LAN pool, the primary key first."},
	{"serf/remote.keyring", "", "**Secret.** With gossip encryption: the keys of the WAN pool."},
	{"raft/peers.info", "", "Instructions for writing 'peers.json'."},
	{"raft/peers.json", "servers", "Written by an operator: a [recovery](guides/outage.md) to run at the next start."},
	{"server/raft/FORMAT", "", "The format version of the Raft log."},
	{"server/raft/ADMISSION", "servers", "On a server that joined with an empty log, lost the end of its log, or was rolled back: " +
		"the index and term up to which it [must catch up](../raft/DESIGN.md#a-voter-that-lost-its-disk) before it campaigns. Never remove it."},
	{"server/raft/COMMIT", "", "The [stored commit position](../agent/node/datadir/DESIGN.md#the-stored-commit-position), and where the log ends."},
	{"server/raft/COMMIT.copy", "", "A copy of `COMMIT`. A log that has lost both files counts as corrupt, unless the cluster has no other server."},
	{"server/raft/TESTIMONY", "", "How far the disk of each server has come, which [exposes a rollback](../raft/DESIGN.md#a-disk-that-went-back). " +
		"A damaged file counts as empty."},
	{"server/raft/*.log", "", "**Secret.** Segments of the Raft log, with the term, the vote and the bootstrap vote."},
	{"server/raft/*.spare", "servers", "**Secret.** Compacted segments that an earlier release left. The server removes them."},
	{"server/state/CURRENT", "servers", "Once a snapshot has replaced the state: the number of the directory in use."},
	{"server/state/[0-9]*", "", "**Secret.** The state, with all keys, tokens and the mesh CA: a Pebble database " +
		"without a write-ahead log. Values of 16 KiB or more are in its '*.blob' files."},
	{"server/replaced", "servers", "**Secret.** For 7 days, each [state that a restore has replaced](guides/backup.md#undo-a-restore): " +
		"a checkpoint of the state, named by the index of the restore and the seconds since 1970."},
	{"server/DAMAGED", "servers", "Says that the state is unusable, or that the server waits for one. Never remove it."},
	{"server/STAND-IN", "servers", "Says that the server takes its unreadable log back if the read error passes."},
	{"server.stand-in", "servers", "Left by a crash while such a log was being moved. The next start removes it."},
	{"server.damaged*", "servers", "**Secret.** Up to two copies of 'server', or of its state alone, that were " +
		"[set aside](guides/outage.md#a-data-directory-is-damaged). A copy has the file 'NEEDED' until the server is " +
		"whole again. What is damaged meanwhile goes into its directory 'later'."},
	{"server.reserve", "servers", "Empty files that hold up to 32 MiB of disk space for a " +
		"[full disk](guides/outage.md#the-disks-are-full). The server makes them again if they are missing."},
	{"services", "", "**Secret.** Services registered over the API, with fingerprints of their tokens. A token that " +
		"Consul stored here stays, and Consul can read these files. " +
		"The file 'ports/assigned' has the ports that the agent has chosen for sidecars and exposed checks, " +
		"which of two IDs that differ only in case is active, the new IDs that the servers have denied, " +
		"and the tags that files define for services with 'enable_tag_override'. " +
		"If a newer release wrote it, the agent neither uses nor replaces it: remove it before the next start."},
	{"checks/state", "", "The last status of each TTL check."},
	{"checks", "", "**Secret.** Checks registered over the API, likewise. Here and in 'services', unreadable " +
		"files are moved to the subdirectory 'corrupt'."},
}

const dataHead = `# The data directory

Generated from the directories of real agents by 'go test ./agent/test/agenttest -run DataDirectory -update'.

An agent stores its identity and state in 'data_dir'. With '-dev' it stores nothing. Protect every copy of a data directory:
the files marked **Secret** contain keys or tokens. To back up a cluster, [save a snapshot](guides/backup.md).

Small files that only Concord reads end in a checksum, which looks like a blank line of spaces and tabs
('internal/text/checksum'). The directories 'server' and 'secure' are readable only by the user that runs the agent.

| path | on | contents |
|---|---|---|
`

// docs/data-directory.md describes every file that agents write, and says which agents have it.
func TestDataDirectory(t *testing.T) {
	t.Parallel()
	on := make([][]string, len(dataFiles))
	Run(t, func(w *World) {
		secure := closedServer(w)
		plain := w.Cluster(Spec{Servers: 1, Encrypt: true, ServerConfig: "bootstrap_expect = 1"})
		second := plain.NewServer()
		second.Config = append(second.Config, "bootstrap_expect = 0")
		second.Start()
		client := admit(secure, "client")
		for _, a := range []*Agent{secure, client} {
			a.Config = append(a.Config, "acl { enable_token_persistence = true }")
			a.Restart()
			secure.awaitLeader()
			a.awaitLeader()
			a.Put("/v1/agent/service/register", `{"Name": "web"}`)
			a.Put("/v1/agent/check/register", `{"Name": "job", "TTL": "1h"}`)
			a.Put("/v1/agent/check/pass/job", "")
			a.Put("/v1/agent/token/dns", fmt.Sprintf(`{"Token": %q}`, a.Token))
			w.await("the agent to rejoin", func() bool { return a.Do(patience, "PUT", "/v1/event/fire/deploy", "").OK() })
		}
		time.Sleep(time.Minute) // of virtual time: some files are written periodically
		note := func(role string, a *Agent) {
			a.Stop()
			for _, file := range a.files() {
				i := slices.IndexFunc(dataFiles, func(d dataFile) bool { return d.matches(file) })
				require.GreaterOrEqual(w, i, 0, "%s of %s is not documented: add it to dataFiles", file, a.Name)
				on[i] = slices.Compact(append(on[i], role))
			}
		}
		note("servers", secure)
		note("servers", plain.Servers[0])
		note("client agents", client)
	})
	page := dataHead
	for i, d := range dataFiles {
		name, _, _ := strings.Cut(d.pattern, "/")
		require.True(t, nesting.IsReserved(name), "add %s to the names in agent/internal/nesting", name)
		who := d.rare
		if who == "" {
			require.NotEmpty(t, on[i], "no agent wrote %s: remove it from dataFiles, or mark it as rare", d.pattern)
			who = strings.Replace(strings.Join(on[i], ", "), "servers, client agents", "all agents", 1)
		}
		page += fmt.Sprintf("| '%s' | %s | %s |\n", d.pattern, who, d.what)
	}
	golden.File(t, "../../../docs/data-directory.md", strings.ReplaceAll(page, "'", "`"))
}

func (d dataFile) matches(file string) bool {
	for ; file != "."; file = path.Dir(file) {
		if is, _ := path.Match(d.pattern, file); is {
			return true
		}
	}
	return false
}

// files lists the agent's data directory.
func (a *Agent) files() (all []string) {
	require.NoError(a.w, filepath.WalkDir(a.DataDir, func(file string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			all = append(all, filepath.ToSlash(strings.TrimPrefix(file, a.DataDir))[1:])
		}
		return err
	}))
	return all
}
