package doctor

import (
	"fmt"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/catalog/health"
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

// justStopped begins a remedy for servers that seem to be alive.
const justStopped = "Check that all servers are running: gossip needs up to a minute to notice one that has stopped. " +
	"If they are, "

// invitation ends a remedy that empties a server's data directory, and with it its credentials.
const invitation = " With secure, an empty server needs a new join secret: " +
	"run 'PROGRAM invite -server -data-dir=DIR' on a running one."

var rules = []rule{
	{"two-clusters", Problem, "Agents of one datacenter have different cluster IDs or leaders, " +
		"or one has met another cluster of the same origin.", twoClusters, nil,
		"Delete no data. Save a snapshot of each cluster, and choose one to keep: 'PROGRAM kv export -snapshot=FILE' " +
			"prints the keys of the other. Stop the other's servers, move their data directories aside, and start them. " +
			"If the other has another ID, set replaces_cluster to it at the servers that you keep, and reload them, so " +
			"that its client agents follow." + invitation},
	{"recovery-incomplete", Problem, "A recovered server has no leader, and has met a server that was not recovered.",
		each(incompleteRecovery), nil,
		"Stop each server that peers.json lists and that did not get it, give it the same file, and start it. If the " +
			"old cluster has a leader and shall stay, move the recovered server's data directory aside instead." +
			invitation},
	{"wan-refused", Problem, "A server has refused one of another datacenter in the last two minutes, or was refused.",
		each(refusedInWAN), nil,
		"If the new cluster replaces a datacenter, stop the old servers. Then set replaces_cluster at the new ones to " +
			"the known ID, which the doctor prints at the refusing server, and reload them. Gossip may need some minutes " +
			"to find that the old servers are gone, unless you run 'PROGRAM force-leave -wan NAME.DATACENTER' for each " +
			"at the refusing server. If it replaces none, give the new cluster another datacenter name."},
	{"cluster-gone", Problem, "A client agent reaches only servers of another cluster, or without data.",
		each(goneCluster), nil,
		"Start its own servers, with their volumes. If the others replace them, restore a backup there, or set " +
			"replaces_cluster to the ID of its cluster at those, and reload them: all client agents then follow. To move " +
			"only this one, run 'PROGRAM join -switch-cluster ADDRESS' there."},
	{"primary-emptied", Problem, "The primary datacenter is a new cluster that has restored no backup.",
		emptiedPrimary, nil,
		"Start the primary's servers with their former volumes, or restore a backup there. To accept the loss, set " +
			"replaces_cluster to the lost cluster at the primary's servers, and reload them: the secondaries then delete " +
			"their former intentions and ACLs, and take the new CA."},
	{endpoint.CredentialsRefused, Problem, "With secure, the servers at a client agent's retry_join do not have its token.",
		each(refusedCredentials), nil,
		"If these servers replace lost ones, restore a snapshot there. If the agent is newer than the snapshot, or " +
			"there is none, run 'PROGRAM invite -data-dir=DIR' on one of them, and restart the agent with the new join " +
			"secret. Then register those of its services again whose tokens are lost."},
	savedKeyringRule,
	{endpoint.KeyRefused, Problem, "A server has no leader, and shares no gossip key with another one that is running.",
		each(blocked(endpoint.KeyRefused)), nil,
		"Do not recover the cluster. Stop the server that has missed a key rotation, give it the files serf/*.keyring " +
			"from the data directory of one that has not, and start it. With secure, it fetches the key by itself if the " +
			"others have a leader."},
	{endpoint.CertificateRefused, Problem, "A server has no leader, and its TLS handshake with another one fails.",
		each(blocked(endpoint.CertificateRefused)), nil,
		"Do not recover the cluster. Check the clocks. With secure, restart the server: it issues its own certificate. " +
			"Without secure, replace each certificate that has expired or is of another CA by one from " +
			"'PROGRAM tls cert create -server', and give all servers the same ca_file. Then send them SIGHUP, " +
			"which needs no token."},
	handshakeRule,
	{"server-replaced", Problem, "The data directory belongs to a cluster that was recovered without this server.",
		nil, replaced,
		"Move the directory aside, and start the server: it joins the recovered cluster. The old data may have writes " +
			"that the recovery lost." + invitation},
	{"agent-silent", Problem, "An agent that you named does not respond.",
		unreachable, nil,
		"Start the agent, or read its log. If it is running, check the address, TLS and firewalls."},
	{"servers-unreachable", Problem, "An agent that you named reaches no server with data, so it cannot check the token.",
		uncheckedToken, nil,
		"Start the servers. If they are running, run 'PROGRAM doctor' at one that has data, and check retry_join and " +
			"ports 8300 and 8301. The agent's log has the cause, and its acl.tokens.agent_recovery works without servers."},
	{"token-refused", Problem, "An agent that you named denies access: the token is missing, unknown or lacks agent:read.",
		refusedToken, nil,
		"Log in first: set CONSUL_HTTP_TOKEN or -token to a token with operator:read, agent:read, node:read, " +
			"service:read and keyring:read."},
	{"quorum-lost", Problem, "There is no leader, and gossip reports at least half of the voters as down.",
		once(quorumLost), nil, recoverTogether},
	{"data-lost", Problem, "There is no leader, and most servers have lost their data, or some the end of their logs. " +
		"At least one server still has data.",
		once(blocked(node.DataLost)), nil, recoverTogether},
	{"rolled-back", Problem, "There is no leader, and the disks of some servers were rolled back, so that they have no vote.",
		once(blocked(node.RolledBack)), nil,
		"Start all servers, and ask the doctor again. If there is still no leader, stop all servers. Run " +
			"'PROGRAM operator raft recover' on each server that was not rolled back, with one -peer for each of those, " +
			"and start them as it says. Then start the others with empty data directories. If those have accepted " +
			"writes since the rollback, first read 'A server was rolled back' in the outage guide." + invitation},
	{"state-missing", Problem, "A server has moved its damaged state aside, and is stopped or has no leader.",
		each(blocked(node.StateMissing)), statelessDirectory,
		"Delete nothing, and start all servers. If there is still no leader, stop them, run " +
			"'PROGRAM snapshot salvage -data-dir=DIR FILE' on each, and restore the best file into new servers: see " +
			"'A data directory is damaged' in the outage guide."},
	{"waits-for-lost", Problem, "A new server does not bootstrap, " +
		"because the servers of the old cluster may come back.",
		each(blocked(node.WaitsForLost)), nil,
		"Start the old servers, or finish their recovery. Only if all are lost for good, stop the new ones, empty their " +
			"data directories, and put a backup into each as initial.snap. Then start them with replaces_cluster set to " +
			"that cluster's ID. Without a backup they form an empty cluster."},
	foundingRefusedRule,
	{"not-bootstrapped", Problem, "A server has neither a leader nor a Raft configuration.",
		each(blocked(node.NotBootstrapped)), nil,
		"Set the same bootstrap_expect on all servers, start that many, and let each join another with retry_join. " +
			"Open the server port (TCP, 8300) between them. Each must advertise an address at which the others reach " +
			"its gossip port (UDP and TCP, 8301): see advertise_addr."},
	{"no-server", Problem, "A client agent knows no server, or all servers have left.",
		each(blocked(node.NoServer)), nil,
		"Start the servers. Then run 'PROGRAM join ADDRESS' on the client agent, or set retry_join."},
	{"no-leader", Problem, "An agent has no leader, although another has one, or gossip reports a quorum as alive.",
		each(noLeader), nil,
		justStopped + "open the server port (TCP, 8300) between them, and look for 'raft:' in their logs. " +
			"Each must advertise an address at which the other agents reach it: see advertise_addr."},
	{"server-port", Problem, "Autopilot reports a server as reachable by gossip, but not by Raft.",
		first(closedServerPort), nil,
		justStopped + "open the server port (TCP, 8300) between them in both directions, and read the server's log."},
	{"servers-mixed", Problem, "The gossip pool of the Consul agents contains a live server of another cluster.",
		each(mixedServers), nil,
		"Stop all servers of the other cluster. Until then, new servers do not join that pool."},
	{"token-stray", Problem, "A secondary datacenter has a global token that the primary lacks, such as one that was " +
		"bootstrapped there.", foundStrays, nil,
		"Delete it with 'PROGRAM acl token delete -datacenter NAME -accessor-id ID'. If you did not create it, an " +
			"intruder may have read the secrets of other tokens: rotate them. " +
			"A token that was just deleted disappears within acl.token_ttl."},
	{"replication-fails", Problem, "A secondary datacenter's last attempt to replicate ACLs or config entries failed.",
		failingReplication, nil,
		"Until it works, deleted tokens and old intentions stay valid there. Check that the primary is reachable, and " +
			"give all servers a global token with acl:write and operator:write: " +
			"'PROGRAM acl set-agent-token replication TOKEN'."},
	stallRule,
	{"service-down", Problem, "A service has no healthy instance, and not all are in maintenance.",
		servicesThatAre(health.Down), nil,
		"DNS returns no address for it. Repair the check or the node that is named, or deregister a service that is " +
			"gone for good."},
	{"disk-full", Problem, "The file system of the data directory has less than 5 % or 1 GiB free.",
		each(fullDisk), fullDirectory,
		"Free some space or enlarge the file system. When the disks are full, writes that add data are refused."},
	{"growth-refused", Problem, "The leader refuses writes that add data, because the disks of a quorum are full.",
		each(refusedGrowth), nil,
		"Delete keys or other files, or enlarge the disks. Writes then resume without a restart."},
	{"data-newer", Problem, "A newer release wrote the data in the data directory.", nil, newer,
		"Install the newer release again. The data is intact: do not remove it."},
	{"data-unreadable", Problem, "The Raft log is incomplete or damaged, or the directory cannot be opened.", nil, unreadable,
		"Check the path and the owner of the files. If the data is damaged, first make sure that the other servers have " +
			"a leader. Then move the directory aside, and start the server." + invitation},
	{"data-unwritable", Problem, "A test file cannot be written.", nil, unwritable,
		"Make the agent's user the owner of the directory, and check that the file system is not read-only."},
	{"data-damaged", Problem, "A file of a server is corrupt, cut off, missing or unreadable.",
		damagedServers, damagedDirectory,
		"Delete nothing, test the disk, and keep all servers running: each repairs its log, and fetches a whole state " +
			"from another. If none has one, salvage soon, and neither write nor delete a key that you cannot read, " +
			"because that can stop a server: see 'A data directory is damaged' in the outage guide. For a small file, " +
			"restart the server: it writes the file again, or its log says what to do."},
	{"log-end-lost", Problem, "The last batch of a server's Raft log was damaged, and no leader has brought it back.",
		shortenedLogs, nil,
		"Test its disk, and start all servers: one that has the writes brings them back. If there is still no leader, " +
			"ask the doctor at that server for the 'PROGRAM operator raft recover' that gives them up. A cluster's only server " +
			"has given them up: repeat your last writes, and restart it to clear this finding."},
	{"data-unverified", Warning, "A server has not finished verifying its files for more than a day.",
		unverifiedServers, nil,
		"Look for 'could not verify' in its log, and remove the cause. Without such a line, test the disk: a read hangs."},
	{"server-failed", Warning, "Gossip reports a server as failed.", first(failedServers), nil,
		"If it is running, open the gossip port (TCP and UDP, 8301). Otherwise start it. " +
			"If it is lost for good, run 'PROGRAM force-leave NAME'."},
	{"server-unhealthy", Warning, "Autopilot reports a running server as stuck, behind, or cut off from another one.",
		first(unhealthyServers), nil,
		"Stop no other server while the failure tolerance is 0. If it is cut off, open the server port (TCP, 8300) " +
			"between the two in both directions. Otherwise, unless it catches up, repair its disk and restart it."},
	{"service-unknown", Warning, "No visible instance of a service is healthy, and the token may not read all nodes.",
		servicesThatAre(health.Unknown), nil,
		"Pass a token with node:read for all nodes in -token, to see whether it has healthy instances elsewhere."},
	{"node-failing", Warning, "A check of a node that is not a failed server fails.", failingNodes, nil,
		"DNS omits the node's services. Repair it, or run 'PROGRAM force-leave NAME' if it is gone for good."},
	unconfirmedRule,
	lostAddressRule,
	wanKeyRule,
	{"datacenter-unreachable", Warning, "A federated datacenter does not respond or has no leader, " +
		"or the primary was never joined.", unexplainedDatacenters, nil,
		"Run 'PROGRAM members -wan', and 'PROGRAM doctor' at a server of each side. Open ports 8300 and 8302 between all " +
			"servers, which must all run Concord. If it is gone for good, run 'PROGRAM force-leave -wan NAME.DATACENTER'."},
	{"peering-fails", Warning, "A peering is not connected, or the peer has deleted it.", failingPeerings, nil,
		"Look for 'peering:' in the logs of both leaders. The dialling cluster must reach the other's ports.grpc_tls " +
			"or mesh gateways. If the secret or the addresses are outdated, establish the peering with a new token."},
	{"export-incomplete", Warning, "Peers cannot follow all config entries of an exported service.", partialExports, nil,
		"Peers reach only this datacenter, and get no header changes. Export the service in the other datacenter, too, " +
			"and let the peer fail over. Set headers in the service itself."},
	rejectingProxyRule,
	{"peer-routes-ignored", Warning, "A proxy cannot follow the router or splitter of a peer's service.",
		each(ignoredPeerRoutes), nil,
		"The agent's log names the upstream. Call the peer's service directly or by a redirect, not behind a route, split " +
			"or failover. At a gateway, use an HTTP listener."},
	{"other-cluster", Warning, "An agent has refused servers of another cluster in the last two minutes.",
		each(metOtherCluster), nil,
		"To move a client agent there, run 'PROGRAM join -switch-cluster ADDRESS' at it. Otherwise remove the other " +
			"cluster's addresses from retry_join, on both sides, and give each cluster its own gossip key."},
	{"views-differ", Warning, "An agent is running, but another one has marked it as failed or does not know it.",
		differingViews, nil,
		"Open port 8301 for TCP and UDP in both directions. If the agents do not know each other, use 'PROGRAM join'."},
	{"federation-mixed", Warning, "A Consul server has contacted the WAN gossip port in the last five minutes.",
		each(consulInWAN), nil,
		"Migrate that datacenter, too: Concord does not federate with Consul. Until then, requests between the two fail, " +
			"and changes of tokens and intentions are not replicated."},
	agentTokenRule,
	ignoredRuleRule,
	{"agents-denied", Warning, "ACLs have kept a service of a Consul agent out of the catalog in the last 15 minutes.",
		each(deniedRegistration), nil,
		"Give the service's token the permission. Unlike in Consul, a proxy with raw Envoy settings needs mesh:write."},
	{"rehearsal", Warning, "Consul kept running after its snapshot, so this cluster does not serve the Consul agents.",
		first(rehearsing), nil,
		"A rehearsal needs no action. To take over the agents all the same, stop Consul's servers, set consul_agents = true " +
			"on all servers of this cluster, and restart them. This cluster lacks Consul's writes since the snapshot."},
	{"agents-unserved", Warning, "Some or all servers do not serve Consul agents.", first(unserving), nil,
		"Unless this cluster is a rehearsal, remove consul_agents = false from all servers, and look for 'consul_agents' " +
			"in their logs."},
	{"agents-unheard", Warning, "An agent cannot reach most of the Consul agents by gossip.", each(unheard), nil,
		"If this cluster is a rehearsal, set consul_agents = false on its servers and restart them. Otherwise open port " +
			"8301 for TCP and UDP between the Consul agents and the servers, and compare the gossip keys. If a Consul " +
			"agent is gone for good, use 'PROGRAM force-leave NAME'."},
	{"udp-lost", Warning, "Gossip probes succeed over TCP only.", each(lostUDP), nil,
		"Open port 8301 for UDP in both directions, and check that the network does not drop UDP."},
	misplacedServerRule,
	{"even-voters", Warning, "The number of voters is even.", first(evenVoters), evenDirectory,
		"Start the server that was lost, or add one. With four or more voters, you can also remove one."},
	{"nonvoter-stuck", Warning, "A server has been a nonvoter for more than a minute.", first(stuckNonvoters), nil,
		"Run 'PROGRAM operator autopilot state'. " +
			"An unhealthy server must reach the leader and catch up before it is promoted."},
	oldServerRule,
	{"clock-skew", Warning, "The clocks of two agents that you named differ by more than a second.", clockSkew, nil,
		"Synchronize the clocks of all hosts with chrony or another NTP client."},
	{"disk-slow", Warning, "Writes to the Raft log, or test writes with fsync, take 50 ms or more.", each(slowWrites),
		slowDirectory, "Move the data directory to a faster disk, or to one that other programs do not use."},
	{"files-few", Warning, "The limit of open files is below 4096, or 80 % of it is used.", each(fewFiles), nil,
		"Raise the limit: LimitNOFILE=65536 in the systemd unit, or 'ulimit -n 65536' before the start."},
	{"certificate-ends", Warning,
		"An agent's certificate expires within 14 days, and less than a quarter of its lifetime is left.",
		each(endingCertificate), nil,
		"With secure, a client agent renews its own, and logs why that fails. Without secure, rotate it: create a new " +
			"one with 'PROGRAM tls cert create', replace the files, and run 'PROGRAM reload'. If " +
			"that fails because the old one has expired, send the agent SIGHUP."},
	cannotSignRule,
	cannotRenewRule,
	{"root-ends", Warning, "The root certificate of the mesh CA expires within 90 days.", first(endingRoot), nil,
		"Rotate the root: run 'PROGRAM connect ca set-config' with a new RootPKIPath, RootCert or PrivateKeyType. " +
			"Services keep working during the rotation."},
	{"renewal-fails", Warning, "A leaf certificate, or the intermediate certificate of the mesh CA, " +
		"was not renewed in time.",
		failingRenewals, nil,
		"Look for 'authority:' in the log of the leader. Check the service's token, and csr_max_per_second."},
	{"gateway-certificate-ends", Warning, "The certificate in an inline-certificate config entry expires within 30 " +
		"days, or within the threshold in telemetry.certificate.", first(endingAtGateways), nil,
		"Run 'PROGRAM config write' with a new certificate. Gateways load it without a restart."},
	{clientFloods, Warning, "One client makes half of a load of at least 200 small requests a second.", dominantClient, nil,
		"Watch it with 'PROGRAM operator top'. To limit that client alone, write the config entry that the doctor " +
			"prints. It changes no other entry, and 'PROGRAM config delete' lifts the limit. During an upgrade, " +
			"old servers may not enforce it."},
	{"client-floods-unnamed", Warning, "Half of such a load comes from one address, and no limit could select that " +
		"client alone.", mingledClient, nil,
		"Find the program with 'PROGRAM operator top -by=name', and repair it. If it uses HTTP, a User-Agent or a token of " +
			"its own lets the doctor print a limit for it."},
	{"requests-stopped", Warning, "The rate-limit config entry has a rate of 0.", first(stoppedRequests), nil,
		"When you no longer need the limit, run 'PROGRAM config delete -kind rate-limit -name global'."},
	idleLimitRule,
	backupOverdueRule,
	historyShortRule,
	historyPatternRule,
	{"gossip-keys", Warning, "Members have different gossip keys.", first(differingKeys), nil,
		"Run 'PROGRAM keyring -list'. Then finish the key rotation: install the missing key, make one key primary, " +
			"and remove the others."},
	{"log-grows", Warning, "The Raft log has more than a million entries, or 10,000 wait to be applied.",
		each(growingLog), longLog,
		"Look for a slow disk, a saturated CPU, and snapshot errors in the server's log."},
	{"acl-open", Warning, "Other hosts can reach the API, and ACLs are disabled or allow by default.",
		each(openACLs), nil,
		"Set acl.enabled and acl.default_policy = \"deny\", or bind the API to loopback with client_addr."},
	{"gossip-open", Warning, "Gossip is not encrypted, and other hosts can reach it.", each(plainGossip), nil,
		"Generate a gossip key with 'PROGRAM keygen', and set it as encrypt on all agents."},
	exposedServerRule,
	{"server-removed", Warning, "A server is not in the Raft configuration on its own disk.", nil, removed,
		"Start it: it rejoins if it reaches the other servers. If it does not rejoin, " +
			"move its data directory aside first." + invitation},
	{"token-weak", Warning, "The token lacks permissions that the doctor needs.", each(denied), nil,
		"Pass a token with operator:read, agent:read, node:read, service:read and keyring:read in -token."},
	takenCheckRule,
	unusableAddressRule,
	closedListenerRule,
	refusedWritesRule,
	keysFullRule,
	serviceTokenRule,
	dnsTokenRule,
	{"service-degraded", Note, "Some instances of a service fail, and others are healthy.",
		servicesThatAre(health.Degraded), nil,
		"DNS returns only the healthy ones. Repair the check or the node that is named."},
	{"service-flapping", Note, "A check of a service or its node has changed its status 5 times in 10 minutes.",
		flappingServices, nil,
		"The instance keeps leaving and entering DNS. 'PROGRAM history -service=NAME' shows each change. Repair the " +
			"check or the node that is named."},
	{"service-lost", Note, "The last instance of a service was deregistered within 15 minutes.", lostServices, nil,
		"DNS returns no address for it. If that is a mistake, 'PROGRAM history show INDEX' says who did it, and how to " +
			"register it again. Otherwise this note ends by itself."},
	{"maintenance", Note, "A node, or every instance of a service, is in maintenance mode.", inMaintenance, nil,
		"DNS omits it. When the work is done, run 'PROGRAM maint -disable' at its agent, with -service=ID for a service."},
	{"services-unchecked", Note, "The health of services could not be read, or only in part, or without a leader.",
		uncheckedServices, nil,
		"Solve the problems above first. For all services, ask an upgraded agent with a token that has node:read " +
			"and service:read for all names."},
	{"client-limited", Note, "One client makes half of a high load, and a config entry limits it.", limitedClient, nil,
		"Refusals cost the servers work, too. Repair the client, and then delete the entry."},
	{clientsScattered, Note, "Half of a high load comes from more addresses than the servers count.",
		scatteredClient, nil,
		"See 'PROGRAM operator top -by=token'. If it is one client, limit its token or its CIDR block in a " +
			"control-plane-request-limit config entry."},
	noBackupRule,
	historyOffRule,
	{"token-local-manager", Note, "A secondary datacenter has a local token with the policy global-management.",
		localManagers, nil,
		"That is fine if you created it. Otherwise an intruder has bootstrapped ACLs there: delete it, and rotate all tokens."},
	{"tokens-unchecked", Note, "The tokens of a datacenter could not be compared with the primary's.",
		uncheckedStrays, nil,
		"Pass a global token with acl:read in -token, and check that the datacenter is reachable."},
	uncheckedPoliciesRule,
	{"peerings-unchecked", Note, "The token may not read peerings or exported services.", uncheckedPeerings, nil,
		"If the cluster has peers, pass a token with peering:read, mesh:read and service:read in -token."},
	versionsRule,
	unfinishedRule,
	borderRule,
	{"consul-agents", Note, "Consul client agents use the cluster.", first(consulAgents), nil,
		"Replace them with Concord agents one at a time. Until then, those with services in the mesh give out private " +
			`keys without a token, unless they have http_config.block_endpoints = ["/v1/agent/connect/ca/leaf"]. ` +
			"Native services and the built-in proxy need that endpoint, so replace their agents first."},
	inMemoryRule,
	{"single-server", Note, "The cluster has one server.", first(singleServer), nil,
		"Run three servers to tolerate the failure of one."},
	{"recovery-waits", Note, "The data directory has a peers.json.", nil, waitingRecovery,
		"Start the server if you intend a recovery. Otherwise remove the file first."},
	{"data-was-damaged", Note, "The data directory has a copy of damaged data.", nil, wasDamaged,
		"Test the disk. Once the cluster has a leader and its data again, remove server.damaged and server.damaged.2."},
	{"no-server-data", Note, "The data directory contains no server data.", nil, empty,
		"That is fine for a client agent, and for a server that has never run. Otherwise check the path."},
	{"agent-runs", Note, "The data directory is in use.", nil, inUse,
		"Run 'PROGRAM doctor' without -data-dir to query the running agent, or stop the agent first."},
}

// full says that little space is left in a file system of some size in bytes.
func full(where string, free, total uint64) string {
	if total == 0 || free >= minFree && free >= total/20 {
		return ""
	}
	return fmt.Sprintf("%s has %d MiB left of %d MiB on its disk.", where, free>>20, total>>20)
}
