package doctor

import (
	"fmt"
	"time"

	"concord/internal/descriptors"
)

// Where the doctor draws the line.
const (
	slowSync    = 50 * time.Millisecond // a leader with such a disk serves few writes, and may lose its place
	enoughFiles = descriptors.Enough
	manyEntries = 1_000_000
	manyPending = 10_000
	minFree     = 1 << 30 // bytes
	rootEnds    = 90 * 24 * time.Hour
)

// rule is something that the doctor can find.
type rule struct {
	name      string
	severity  Severity
	how       string                    // it is found, for docs/troubleshooting.md
	cluster   func(*cluster) []string   // in a running cluster; nil: not there
	directory func(*directory) []string // in a data directory; nil: not there
	remedy    string
}

var rules = []rule{
	{"two-clusters", Problem, "Agents of one datacenter have different clusters or leaders, or one has met another " +
		"cluster of the same origin.", twoClusters, nil,
		"Delete no data, and do not join them. Ask the doctor with the addresses of all servers, and save a snapshot of " +
			"each cluster. Then stop the servers of the one that was replaced, or that you give up."},
	{"cluster-gone", Problem, "A client agent reaches only servers of another cluster.", each(stranded), nil,
		"Start its own servers. If the others replace them, restore a snapshot of the old cluster there, or use " +
			"'PROGRAM join -switch-cluster ADDRESS' at the client."},
	{"server-replaced", Problem, "The data directory is of a cluster that was recovered without this server.", nil, replaced,
		"Move the directory aside, and start the server: it joins the recovered cluster. The old data may have writes " +
			"that the recovery lost."},
	{"agent-silent", Problem, "An agent that you named does not answer, or your token may not read there.", unreachable, nil,
		"Start the agent, or look at its log. If it runs, check the address, the token, TLS and firewalls."},
	{"quorum-lost", Problem, "No leader, and gossip says that half of the voters or more are gone.",
		first(quorumLost), nil,
		"Start the lost servers. If they are lost for good, stop those that are left and use " +
			"'PROGRAM operator raft recover' on one of them: the one whose log is longest."},
	{"data-lost", Problem, "No leader, and most servers have lost their data. One that has it is still there.",
		first(dataLost), nil,
		"If more servers have the data, start them. Otherwise stop one that has it, use 'PROGRAM operator raft recover' " +
			"there, and start it. The others then get the data from it."},
	{"waits-for-lost", Problem, "A new server forms no cluster, because the servers of the old one may come back.",
		each(waitsForLost), nil,
		"Start them. If they are lost for good, use 'PROGRAM force-leave NAME' for each, with bootstrap_expect = 1 on the " +
			"new server. It then forms an empty cluster: restore a snapshot."},
	{"not-bootstrapped", Problem, "A server has neither a leader nor a Raft configuration.", each(notBootstrapped),
		nil,
		"Start as many servers as bootstrap_expect says, and let each join another with retry_join."},
	{"no-server", Problem, "A client agent knows no server, or all servers have left.", each(knowsNoServer), nil,
		"Start the servers. Then use 'PROGRAM join ADDRESS' at the client, or set retry_join."},
	{"no-leader", Problem, "No leader, though enough voters are alive.", each(noLeader), nil,
		"Open the server port (TCP, 8300) between all servers, and look for 'raft:' in their logs."},
	{"server-port", Problem, "Autopilot: gossip reaches a server, and Raft does not.", first(closedServerPort), nil,
		"Open the server port (TCP, 8300) between all servers, in both directions. If it is open, look at the server's log."},
	{"servers-mixed", Problem, "The pool of Consul's agents has a live server of another cluster.",
		each(mixedServers), nil,
		"Stop all servers of the other cluster. Until then a server that is new to the pool stays out of it."},
	{"token-stray", Problem, "A secondary datacenter has a global token that the primary lacks, such as one that was " +
		"bootstrapped there.", foundStrays, nil,
		"Delete it with 'PROGRAM acl token delete -datacenter NAME -accessor-id ID'. If you did not create it, an intruder " +
			"may have read the secrets of other tokens: rotate them. A token that was just deleted goes within acl.token_ttl."},
	{"disk-full", Problem, "Less than 5 % or 1 GiB are free where the data is.", each(fullDisk), fullDirectory,
		"Free space or make the file system larger. A server with a full disk ends."},
	{"data-newer", Problem, "The data directory has data of a newer release.", nil, newer,
		"Install the newer release again. The data is sound: do not remove it."},
	{"data-unreadable", Problem, "The data directory is incomplete or damaged, or cannot be opened.", nil, unreadable,
		"Check the path and who owns the files. If other servers live, remove the directory and let this one join again."},
	{"data-unwritable", Problem, "A test file cannot be written.", nil, unwritable,
		"Give the directory to the agent's user, and check that the file system is not read-only."},
	{"server-failed", Warning, "Gossip says that a server has failed.", first(failedServers), nil,
		"Start the server again; if the cluster was recovered without it, with an empty data directory. If it is gone " +
			"for good, use 'PROGRAM force-leave NAME'."},
	{"other-cluster", Warning, "An agent has refused servers of another cluster in the last two minutes.",
		each(metOtherCluster), nil,
		"Remove addresses of the other cluster from retry_join, on both sides. Give each cluster its own gossip key."},
	{"views-differ", Warning, "An agent takes another one for failed, or does not know it, though it answers.",
		differingViews, nil,
		"Open port 8301 for TCP and UDP in both directions. If the agents do not know each other, use 'PROGRAM join'."},
	{"agents-unserved", Warning, "Some or all servers do not serve Consul's agents.", first(unserving), nil,
		"Remove consul_agents = false from all servers, and look for 'consul_agents' in their logs."},
	{"agents-unheard", Warning, "An agent does not hear most of Consul's agents.", each(unheard), nil,
		"Open port 8301 for TCP and UDP between them and the servers, and compare the gossip keys. If they are gone for " +
			"good, use 'PROGRAM force-leave NAME'."},
	{"udp-lost", Warning, "Probes are answered over TCP only.", each(lostUDP), nil,
		"Open port 8301 for UDP in both directions, and check that the network does not drop UDP."},
	{"even-voters", Warning, "The number of voters is even.", first(evenVoters), evenDirectory,
		"Start the server that was lost, or add one. Of four or more you can also remove one."},
	{"nonvoter-stuck", Warning, "A server has had no vote for more than a minute.", first(stuckNonvoters), nil,
		"Look at 'PROGRAM operator autopilot state'. An unhealthy server must first reach the leader and catch up."},
	{"clock-skew", Warning, "The clocks of two agents that you named differ by more than a second.", clockSkew, nil,
		"Let chrony or another NTP client set the clocks of all machines."},
	{"disk-slow", Warning, "Writes to the Raft log, or synced test writes, take 50 ms or more.", each(slowWrites),
		slowDirectory, "Give the data directory a faster disk, or one that other programs do not use."},
	{"files-few", Warning, "The limit of open files is below 4096, or 80 % of it is used.", each(fewFiles), nil,
		"Raise the limit: LimitNOFILE=65536 in the systemd unit, or 'ulimit -n 65536' before the start."},
	{"certificate-ends", Warning,
		"A certificate ends within 14 days, and less than a quarter of its time is left.",
		each(endingCertificate), nil,
		"Make a new one with 'PROGRAM tls cert create', replace the files, and use 'PROGRAM reload'."},
	{"root-ends", Warning, "The root certificate of the service mesh ends within 90 days.", first(endingRoot), nil,
		"Use 'PROGRAM connect ca set-config' with another RootPKIPath, RootCert or PrivateKeyType. Services go on meanwhile."},
	{"renewal-fails", Warning, "The certificate of a service, or the one that signs those, is not renewed in time.",
		failingRenewals, nil,
		"Look for 'authority:' in the log of the leader. Check the service's token, and csr_max_per_second."},
	{"gateway-certificate-ends", Warning, "The certificate in an entry inline-certificate ends within 30 days, or as " +
		"telemetry.certificate says.", first(endingAtGateways), nil,
		"Use 'PROGRAM config write' with a new certificate. Gateways take it without a restart."},
	{"requests-stopped", Warning, "The entry rate-limit has a rate of 0.", first(stoppedRequests), nil,
		"When the reason is gone, use 'PROGRAM config delete -kind rate-limit -name global'."},
	{"gossip-keys", Warning, "Members have different gossip keys.", first(differingKeys), nil,
		"Use 'PROGRAM keyring -list'. Then install the missing key, make one the primary key, and remove the others."},
	{"log-grows", Warning, "The Raft log has more than a million entries, or 10,000 wait to be applied.",
		each(growingLog), longLog,
		"Look for a slow disk, a busy processor, and errors about snapshots in the log of the server."},
	{"acl-open", Warning, "Other machines reach the API, and no ACL stops them.", each(openACLs), nil,
		"Set acl.enabled and acl.default_policy = \"deny\", or let only this machine in with client_addr."},
	{"gossip-open", Warning, "Gossip is not encrypted, and other machines reach it.", each(plainGossip), nil,
		"Make a key with 'PROGRAM keygen', and set it as encrypt on all agents."},
	{"server-removed", Warning, "A server is not in the Raft configuration on its own disk.", nil, removed,
		"Start it: it joins again if it reaches the others. If it does not, remove its data directory first."},
	{"token-weak", Warning, "The token may not read all that the doctor looks at.", each(denied), nil,
		"Give a token with operator:read, agent:read, node:read and keyring:read by -token."},
	{"token-local-manager", Note, "A secondary datacenter has a local token with the policy global-management.",
		localManagers, nil,
		"That is fine if you created it. Otherwise an intruder has bootstrapped ACLs there: delete it, and rotate all tokens."},
	{"tokens-unchecked", Note, "The tokens of a datacenter could not be compared with the primary's.",
		uncheckedStrays, nil,
		"Give a global token with acl:read by -token, and check that the datacenter is reachable."},
	{"versions-mixed", Note, "Live members have different versions.", first(mixedVersions), nil,
		"Finish the upgrade: one server at a time, the leader last."},
	{"consul-agents", Note, "Consul's own client agents use the cluster.", first(consulAgents), nil,
		"That is fine. Replace them by Concord's one by one, whenever you like."},
	{"single-server", Note, "The cluster has one server.", first(singleServer), nil,
		"Three servers survive the loss of one."},
	{"recovery-waits", Note, "The data directory has a peers.json.", nil, waitingRecovery,
		"Start the server if this is meant. Otherwise remove the file first."},
	{"data-was-damaged", Note, "The data directory has a copy of damaged data.", nil, wasDamaged,
		"Test the disk. Once the cluster has a leader and its data again, remove server.damaged and server.damaged.2."},
	{"no-server-data", Note, "The data directory has no server's data.", nil, empty,
		"That is fine for a client agent, and for a server that has never run. Otherwise check the path."},
	{"agent-runs", Note, "The data directory is in use.", nil, inUse,
		"Ask the agent: use 'PROGRAM doctor' without -data-dir, or stop it first."},
}

// full says that little space is left in a file system of some size in bytes.
func full(where string, free, total uint64) string {
	if total == 0 || free >= minFree && free >= total/20 {
		return ""
	}
	return fmt.Sprintf("%s has %d MiB left of %d MiB on its disk.", where, free>>20, total>>20)
}
