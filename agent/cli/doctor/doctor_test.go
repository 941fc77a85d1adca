package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/node/datadir"
	"concord/agent/node/recovery"
	"concord/internal/test/golden"
	"concord/raft"
	"concord/store"
)

// fake is an agent with prepared answers by path. "403" and "404" are answers of their own.
type fake map[string]string

func (f fake) Read(_ context.Context, path string, query url.Values) (int, http.Header, []byte, error) {
	if query.Has("dc") {
		path += "?dc=" + query.Get("dc")
	}
	if strings.HasPrefix(query.Get("filter"), "ServiceKind") { // none of its services is a gateway
		return http.StatusOK, nil, []byte("{}"), nil
	}
	text, ok := f[path]
	switch {
	case !ok:
		return 0, nil, nil, errors.New("connection refused")
	case text == "403":
		return http.StatusForbidden, nil, []byte("Permission denied"), nil
	case path == "/v1/agent/ready":
		return http.StatusServiceUnavailable, http.Header{"X-Concord-Blocker": {text}}, nil, nil
	case text == "404":
		return http.StatusNotFound, nil, nil, nil
	case path == "/v1/agent/host" && !strings.Contains(text, "CollectionTime"):
		return http.StatusOK, nil, fmt.Appendf(nil, `{"CollectionTime":%d,%s`, time.Now().UnixNano(), text[1:]), nil
	}
	return http.StatusOK, nil, []byte(text), nil
}

func Cluster(ctx context.Context, agents map[string]API) []Finding {
	found, _ := Diagnose(ctx, agents, false)
	return found
}

func WithoutServices(ctx context.Context, agents map[string]API) []Finding {
	found, _ := Diagnose(ctx, agents, true)
	return found
}

// sound is an agent of a cluster in which nothing is wrong, except for what changes say: path, old text, new text.
func sound(t *testing.T, name string, changes ...string) fake {
	const at = "2020-01-01T00:00:00Z"
	f := fake{
		"/v1/agent/self": `{"Config":{"NodeName":"` + name + `","Datacenter":"dc1","Server":true},"DebugConfig":{
			"ACLsEnabled":true,"ACLResolverSettings":{"ACLDefaultPolicy":"deny"},"AdvertiseAddrLAN":"10.0.0.1",
			"ClientAddrs":["10.0.0.1"]},"Stats":{"serf_lan":{"encrypted":"true"}}}`,
		"/v1/config/bound-api-gateway": `[]`,
		"/v1/catalog/services":         `{}`,
		"/v1/catalog/service/web":      `[{"ServiceAddress":"::1"},{"Node":"a","ServiceID":"w","ServiceAddress":"10.0.0.5:80"}]`,
		"/v1/catalog/datacenters":      `["dc1","dc2"]`,
		"/v1/status/leader?dc=dc2":     `"10.2.0.1:8300"`,
		"/v1/peerings":                 `[{"Name":"east","State":"ACTIVE"},{"Name":"new","State":"PENDING"}]`,
		"/v1/exported-services":        `[{"Service":"api"},{"Service":"db"}]`,
		"/v1/config/service-resolver":  `[{"Name":"api"}]`,
		"/v1/discovery-chain/api": `{"Chain":{"Datacenter":"dc1","StartNode":"r","Nodes":{"r":{"Resolver":{"Target":"t"}}},
			"Targets":{"t":{"Service":"next","Datacenter":"dc1"}}}}`,
		"/v1/acl/replication": `{"SourceDatacenter":"dc0","LastSuccess":"` + at + `","LastError":"2019-01-01T00:00:00Z",
			"LastErrorMessage":"ACL not found"}`,
		"/v1/acl/replication?dc=dc1": `{}`,
		"/v1/acl/policies":           `[{"ID":"gone"},{"ID":"p","Name":"app"}]`,
		"/v1/acl/policy/gone":        "404",
		"/v1/acl/policy/p":           `{"Name":"app","Rules":"kv = 1, acl = \"deny\""}`,
		"/v1/acl/replication?dc=dc2": `{"SourceDatacenter":"dc1"}`,
		"/v1/acl/tokens?dc=dc1":      `[{"AccessorID":"global"},{"AccessorID":"unused"}]`,
		"/v1/acl/tokens?dc=dc2":      `[{"AccessorID":"global"},{"AccessorID":"own","Local":true}]`,
		verdicts:                     `{"Services":[],"Nodes":[],"Counts":{"Services":{"passing":9}},"Unseen":[]}`,
		"/v1/status/leader":          `"10.0.0.1:8300"`,
		"/v1/agent/members":          "[" + memberJSON("a") + "," + memberJSON("b") + "," + memberJSON("c") + "]",
		configuration: `{"Servers":[{"ID":"a","Node":"a","Voter":true},
			{"ID":"b","Node":"b","Voter":true},{"ID":"c","Node":"c","Voter":true}]}`,
		"/v1/operator/autopilot/health": `{"Servers":[
			{"Name":"a","SerfStatus":"alive","LastContact":"0s","Leader":true,"Healthy":true,"Voter":true,
				"StableSince":"` + at + `"},
			{"Name":"b","SerfStatus":"alive","LastContact":"20ms","Healthy":true,"Voter":true,
				"StableSince":"` + at + `"}]}`,
		"/v1/operator/keyring": `[{"Datacenter":"dc1","Keys":{"first":3},"PrimaryKeys":{"first":3},"NumNodes":3}]`,
		rateLimits:             `[{"Config":{"ReadRate":500,"Priority":true}}]`,
		handshakes:             `[]`,
		historyStatus:          `{"Enabled":true}`,
		backupsPath:            `{"Time":"` + at + `","Interval":"1h","Overdue":false}`,
		upgradeStatus:          `{"Datacenter":"dc1","Format":"concord.4","Target":"concord.4","NotAdded":[]}`,
		"/v1/agent/host":       `{"Disk":{"total":100000000000,"free":50000000000}}`,
		"/v1/agent/metrics/certificates": `{"certificates":[
			{"type":"gateway","name":"site","seconds_remaining":7200,"severity":"INFO"},
			{"type":"leaf","name":"web","seconds_remaining":-1,"severity":"INFO"}]}`,
		"/v1/agent/metrics": `{"Gauges":[{"Name":"consul.a.runtime.max_files","Value":65536},
			{"Name":"consul.a.runtime.open_files","Value":60},
			{"Name":"consul.a.agent.tls.cert.expiry","Value":9999999},{"Name":"consul.a.agent.tls.cert.lifetime","Value":9999999},{"Name":"consul.a.raft.log_entries","Value":100},
			{"Name":"consul.a.raft.fsm_pending","Value":0}],"Counters":[{"Name":"consul.memberlist.probe.tcpOnly","Sum":1}],
			"Samples":[{"Name":"consul.raft.leader.dispatchLog","Mean":2.5,"Max":9}]}`,
	}
	for i := 0; i < len(changes); i += 3 {
		path, from, to := changes[i], changes[i+1], changes[i+2]
		require.Contains(t, f[path], from)
		f[path] = strings.ReplaceAll(f[path], from, to)
	}
	return f
}

func memberJSON(name string) string {
	const form = `{"Name":"%s","Addr":"10.0.0.1","Status":1,"Tags":{"id":"%[1]s","role":"consul","build":"1.22.0"}}`
	return fmt.Sprintf(form, name)
}

// faulty has for each rule about clusters what a second agent sees, besides a sound one, and what the doctor says.
func faulty(t *testing.T) map[string]struct {
	views []fake
	says  string
} {
	type fault = struct {
		views []fake
		says  string
	}
	one := func(says string, changes ...string) fault { return fault{[]fake{sound(t, "a", changes...)}, says} }
	gone := func(names ...string) (changes []string) {
		for _, name := range names {
			changes = append(changes, "/v1/agent/members", memberJSON(name), strings.Replace(memberJSON(name),
				`"Status":1`, `"Status":4`, 1))
		}
		return changes
	}
	const self, leader, metrics, health = "/v1/agent/self", "/v1/status/leader", "/v1/agent/metrics",
		"/v1/operator/autopilot/health"
	headless := []string{leader, `"10.0.0.1:8300"`, `""`}
	hour := time.Now().Add(time.Hour).UnixNano()
	of := func(id, index, more string) []string {
		return []string{self, `"Stats":{`,
			`"Stats":{"raft":{"commit_index":"` + index + `"},"consul":{` + more + `"cluster_id":"` + id + `"},`}
	}
	reports := func(kind string, changes ...string) fault {
		return one("a reports: a cause.", slices.Concat(headless, changes,
			of("A", "9", `"blocker":"`+kind+`","blocker_cause":"a cause",`))...)
	}
	service := func(says, fields string) fault {
		return one(says, verdicts, `"Services":[]`, `"Services":[{"Name":"db","Total":3,`+fields+`}]`)
	}
	const met = `"other_clusters":"x@10.9.0.1=X",`
	return map[string]fault{
		"two-clusters": {[]fake{sound(t, "a", of("B/A", "40", "")...),
			sound(t, "b", append(of("A", "31", ""), leader, "0.1", "0.2")...)},
			"Cluster B/A, with the leader 10.0.0.1:8300: a (index 40). Cluster A, which a recovery has replaced, with the " +
				"leader 10.0.0.2:8300: b (index 31)."},
		"recovery-incomplete": reports("recovery-incomplete", gone("b", "c")...),
		"wan-refused": one("These servers refuse a in the WAN pool: x.dc2, y.dc2.",
			of("A", "9", `"wan_refused_by":"x.dc2,y.dc2",`)...),
		"other-cluster": one("a has refused servers of another cluster: x at 10.9.0.1.", of("A", "9", met)...),
		"cluster-gone":  reports("cluster-gone", gone("b", "c")...),
		"primary-emptied": one("dc0 has lost its data, so dc1 keeps its CA and the former records. The lost cluster is A.",
			"/v1/internal/config-replication", "", `{"SourceDatacenter":"dc0","LostCluster":"A"}`),
		"credentials-refused": one("The servers at the retry_join of a do not have its token.", append(headless, self,
			`"Stats":{`, `"Stats":{"agent":{"credentials_refused":"why"},"consul":{"blocker":"quorum-lost"},`)...),
		"waits-for-lost": reports("waits-for-lost", gone("b", "c")...),
		"agent-silent":   {[]fake{sound(t, "a"), {}}, "Cannot query the agent at agent-1: connection refused."},
		"quorum-lost": one("The quorum is lost, so there is no leader. Voters alive: 1 of 3. Down: b, c.", append(headless,
			gone("b", "c")...)...),
		"token-refused": one("The agent at agent-0 is running, but denies access", self, sound(t, "a")[self], "403"),
		"service-down": service(`The service db is down: 0 of 3 instances healthy. The check "up" on n1 says: "no\nway".`,
			`"Status":"down","Reason":{"Node":"n1","Check":"up","Text":"no\nway"}`),
		"service-unknown":  service("db may be down: 0 of 3 visible instances", `"Status":"unknown","Partial":true`),
		"service-degraded": one("5 more services have the status degraded.", verdicts, `"passing":9`, `"degraded":25`),
		"service-flapping": one("3 more services are flapping.", verdicts, `"Counts":{`, `"Counts":{"Flapping":3,`),
		"service-lost":     one("3 more services have lost their last instance.", verdicts, `"Counts":{`, `"Counts":{"Lost":3,`),
		"maintenance":      service("The service db is in maintenance", `"Status":"maintenance"`),
		"node-failing": one(`The node n1 fails. See the check "disk" on n1.`, verdicts, `"Nodes":[]`,
			`"Nodes":[{"Name":"n1","Status":"critical","Reason":{"Node":"n1","Check":"disk"}}]`),
		"commits-stalled": one("No write commits in dc1. The quorum needs 1 of b and c, which had no room for the leader's "+
			"state of 3 MiB. A server deletes its old state to make room only while a quorum of the others has whole states. "+
			"The disk of b needs 2 MiB more. The disk of c seems to have enough room now.", configuration, `{"Servers"`,
			`{"Stall":{"StateBytes":3145728,"Needed":1,"Servers":[{"Node":"b","LacksBytes":1048577},{"Node":"c"}]},"Servers"`),
		"member-unconfirmed": one("x1 is alive in gossip, but does not respond to the servers of dc1 at 172.17.0.2:8301.",
			configuration, `{"Servers"`, `{"Unconfirmed":{"Count":1,"Members":[{"Node":"x1","Address":"172.17.0.2:8301"}]},"Servers"`),
		"services-unchecked": one("The services were not checked: a lacks that check.", verdicts,
			sound(t, "a")[verdicts], "404"),
		"key-refused":         reports("key-refused", gone("b", "c")...),
		"certificate-refused": reports("certificate-refused"),
		"handshake-fails": one("and the server at 10.0.0.2:8300 (expired). Their old connections close in 1m30s",
			handshakes, `[]`, `[{"Server":"10.0.0.2:8300","Error":"expired","Open":true,"SecondsLeft":90}]`),
		"data-lost":        reports("data-lost"),
		"rolled-back":      reports("rolled-back"),
		"not-bootstrapped": reports("not-bootstrapped"),
		"founding-refused": reports("founding-refused"),
		"no-server":        reports("no-server"),
		"no-leader":        one("a knows no leader, and no reason for that.", headless...),
		"state-missing":    reports("state-missing"),
		"server-port": one("Gossip reaches the server b, but Raft does not reach 10.0.0.2:8300. Last contact: never.",
			health, `"LastContact":"20ms"`, `"Address":"10.0.0.2:8300","LastContact":"never"`),
		"data-damaged": one("The server b has damage in its state and its log. The agent's log names the file. "+
			"Last complete verification: 5s ago.", configuration, `"Node":"b"`,
			`"Node":"b","Verification":{"Age":"5s","Completed":true,"Damaged":["state","log"]}`),
		"log-end-lost": one("The server b has lost the last writes in its Raft log, up to index 7.", configuration, `"Node":"b"`,
			`"Node":"b","Verification":{"Age":"5s","LostUpTo":7}`),
		"data-unverified": one("The server b does not get through its files. Last complete verification: none since its "+
			"start 25h0m0s ago.", configuration, `"Node":"b"`, `"Node":"b","Verification":{"Age":"25h0m0s","Overdue":true}`),
		"server-unhealthy": one("The server b is unhealthy: its state is behind. The failure tolerance is 0.",
			health, `"20ms","Healthy":true`, `"20ms","Reason":"its state is behind"`),
		"disk-full": one("a has 953 MiB left of 95367 MiB on its disk.", "/v1/agent/host", "50000000000",
			"1000000000"),
		"growth-refused": one("a reports that the servers' disks are full, so writes that add data are refused.",
			metrics, `raft.fsm_pending","Value":0`, `disk.refusing_writes","Value":1`),
		"server-failed": one("The server b at 10.0.0.1 has failed.", gone("b")...),
		"views-differ": {[]fake{sound(t, "a", gone("b")...), sound(t, "b")},
			"a has marked b as failed, although that agent is running."},
		"udp-lost": one("7 recent probes from a were acknowledged over TCP, but not over UDP.",
			metrics, `"Sum":1`, `"Sum":7`),
		"even-voters": one("There are only 2 voters: if either fails, the quorum is lost.",
			configuration, `"c","Voter":true`, `"c","Voter":false`),
		"nonvoter-stuck": one("The server b is still a nonvoter, and has been unhealthy for ", health,
			`"20ms","Healthy":true,"Voter":true`, `"20ms","Healthy":false,"Voter":false`),
		"server-in-memory": one("The server b is in memory (-dev), and is a voter", self, `"Stats":{`,
			`"Stats":{"consul":{"servers_in_memory":"b"},`),
		"in-memory": one("a is in memory (-dev)", self, `"DebugConfig":{`, `"DebugConfig":{"DevMode":true,`),
		"clock-skew": {[]fake{sound(t, "a"), sound(t, "b", "/v1/agent/host", `{`,
			fmt.Sprintf(`{"CollectionTime":%d,`, hour))}, "s ahead of that of a."},
		"disk-slow": one("Writes to the Raft log of a take 200 ms on average, and up to 9 ms.", metrics,
			"2.5", "200"),
		"files-few":        one("a has a limit of 1024 open files and connections, and has 60 open.", metrics, "65536", "1024"),
		"certificate-ends": one("The certificate of a expires in 1h0m0s.", metrics, `expiry","Value":9999999`, `expiry","Value":3600`),
		"ca-cannot-sign": one("The mesh CA of dc1 cannot sign: Vault is sealed.", configuration, `{"Servers"`,
			`{"CATrouble":{"CannotSign":true,"Reason":"Vault is sealed"},"Servers"`),
		"ca-cannot-renew": one("The mesh CA of dc1 cannot renew its intermediate certificate: another root.", configuration,
			`{"Servers"`, `{"CATrouble":{"Reason":"another root"},"Servers"`),
		"root-ends": one("The root certificate of the mesh CA expires in 31 days.", metrics, `"Gauges":[`,
			`"Gauges":[{"Name":"consul.a.mesh.active-root-ca.expiry","Value":2700000},`),
		"renewal-fails": one("The leaf certificate of the service web at a has expired (denied).", metrics+"/certificates",
			`-1,"severity":"INFO"`, `-1,"severity":"CRITICAL","renewal_failure":{"failure_reason":"denied"}`),
		"gateway-certificate-ends": one("The inline-certificate site expires in 2h0m0s.", metrics+"/certificates",
			`7200,"severity":"INFO"`, `7200,"severity":"CRITICAL"`),
		"requests-stopped": one("The rate-limit config entry blocks all reads.", rateLimits, "500", "0"),
		"limit-idle":       one("has no effect without Priority = true", rateLimits, "true", "false"),
		"gossip-keys": one("Only 2 of 3 members of the LAN pool of dc1 have the gossip key that begins with firs.",
			"/v1/operator/keyring", `"Keys":{"first":3}`, `"Keys":{"first":2}`),
		"log-grows": one("a has not applied 20000 committed entries yet.", metrics, `fsm_pending","Value":0`,
			`fsm_pending","Value":20000`),
		"acl-open": one("even clients without a token may do whatever no rule denies.", self,
			`"deny"`, `"allow"`),
		"gossip-open": one("a does not encrypt gossip, so any host in the network can join or disrupt the cluster.",
			self, `"encrypted":"true"`, `"encrypted":"false"`),
		"server-exposed": one("At a, "+node.ExposedCause+".", self, `"ACLsEnabled"`, `"BindAddr":"0.0.0.0","ACLsEnabled"`),
		"versions-mixed": one("The agents have different versions: 1.21.0 on c; 1.22.0 on a, b.",
			"/v1/agent/members", memberJSON("c"),
			strings.Replace(memberJSON("c"), "1.22", "1.21", 1)),
		"upgrade-unfinished": one("The upgrade of dc1 to concord.4 is not finished: its servers can still be rolled back to "+
			"concord.3.", upgradeStatus, `"Format":"concord.4"`, `"Format":"concord.3","RollbackTo":"concord.3"`),
		"server-too-old": one("The server d is not added to dc1: it runs concord.3", upgradeStatus, `[]`,
			`[{"Name":"d","Release":"concord.3"},{"Name":"e","Release":"concord.4"}]`),
		"servers-mixed": one("a reports: the pool has a server.", self, `"Stats":{`,
			`"Stats":{"consul":{"consul_agents_mixed":"the pool has a server"},`),
		"federation-mixed": one("a has refused a Consul server at 10.0.0.9:8302 in the WAN pool.", self, `"Stats":{`,
			`"Stats":{"consul":{"consul_in_wan":"10.0.0.9:8302"},`),
		"wan-key-differs": one("a and the server at 10.2.0.1 in dc2 use different gossip keys", self, `"Stats":{`,
			`"Stats":{"consul":{"wan_other_keys":"dc2=10.2.0.1"},`, leader+"?dc=dc2", "10.2.0.1:8300", "403"),
		"keyring-differs": one("its saved keyring /d/serf/local.keyring lacks the gossip key", self, `"Stats":{`,
			`"Stats":{"consul":{"keyring_without_key":"/d/serf/local.keyring"},`),
		"agents-denied": one("a has denied the registration of web.", self, `"Stats":{`,
			`"Stats":{"consul":{"consul_agents_denied":"web"},`),
		"agents-unserved": one("These servers do not serve Consul agents: a, b.", members,
			`"id":"c"`, `"id":"c","consul_agents":"1"`),
		"rehearsal": one("Consul kept running after its snapshot: c.", members, `"id":"c"`, `"id":"c","consul_rehearsal":"1"`),
		"agents-unheard": one("a cannot reach 2 of 2 Consul agents by gossip.", members, `[`,
			`[`+strings.Repeat(`{"Status":4,"Tags":{"agent":"consul"}},`, 2)),
		"consul-agents": one("The cluster has Consul agents: 1 alive, 0 failed.", members, `[`,
			`[{"Status":1,"Tags":{"agent":"consul","build":"1.8.7"}},`, members, `"id":"a"`, `"id":"a","consul_agents":"1"`,
			members, `"id":"b"`, `"id":"b","consul_agents":"1"`, members, `"id":"c"`, `"id":"c","consul_agents":"1"`),
		"single-server": one("a is the only server: while it is down, the cluster is unavailable.", configuration,
			sound(t, "a")[configuration],
			`{"Servers":[{"ID":"a","Node":"a","Voter":true}]}`),
		"client-floods":  {[]fake{loaded(t, "", flooding)}, "The client 10.0.0.7 at the agent web makes 90 % of the load"},
		"writes-refused": {[]fake{refusing(t)}, "The servers have refused 309 of 322 writes"},
		"client-floods-unnamed": {[]fake{loaded(t, "", `{"Agent":"web","Address":"::1","Method":"DNS","Requests":9000}`)},
			"would stop DNS"},
		"client-limited":      {[]fake{loaded(t, limitOfFlooding, flooding)}, `The config entry "mine" limits it.`},
		"clients-scattered":   {[]fake{loaded(t, "", `{"Agent":"web","Address":"*","Requests":9000}`)}, "more addresses"},
		"servers-unreachable": {[]fake{{self: "403"}}, "The agent at agent-0 reaches no server"},
		"history-short": one("reaches back only 1h0m", historyStatus, "true", `true,"MaxAge":"72h","Budgets":[{"Kinds":["key"],
			"Bytes":95,"MaxBytes":100}],"Horizon":{"Time":"`+time.Now().Add(-time.Hour).Format(time.RFC3339)+`"}`),
		"history-pattern": one(`In dc1, ExcludePrefixes has "a/*"`, historyStatus, "true", `true,"ExcludePrefixes":["a/*"]`),
		"backup-overdue":  one("The backup of dc1 is overdue: one is expected every 1h0m0s. The last one", backupsPath, "false", "true"),
		"backup-none":     one("No backup of dc1 was ever recorded", backupsPath, `"Time"`, `"Since"`, upgradeStatus, "concord.4", "concord.8"),
		"history-off":     one("The history is off in dc1", historyStatus, "true", "false"),
		"token-stray": one(`The global token x ("Bootstrap Token", bootstrapped 2026-01-02T03:04:05Z) is in dc2, but not `+
			"in the primary dc1.", "/v1/acl/tokens?dc=dc2", `[`,
			`[{"AccessorID":"x","Description":"Bootstrap Token","CreateTime":"2026-01-02T03:04:05Z"},`),
		"token-local-manager": one("The local token own (", "/v1/acl/tokens?dc=dc2", `"Local":true`,
			`"Local":true,"Policies":[{"ID":"00000000-0000-0000-0000-000000000001"}]`),
		"acl-rule-ignored":   one(`Policy "app": The unknown kind of rule "acls"`, "/v1/acl/policy/p", "acl", "acls"),
		"policies-unchecked": one("lacks acl:read", "/v1/acl/policies", sound(t, "a")["/v1/acl/policies"], "403"),
		"tokens-unchecked": one("The tokens of dc2 were not checked: the token lacks acl:read", "/v1/acl/tokens?dc=dc1",
			sound(t, "a")["/v1/acl/tokens?dc=dc1"], "403"),
		"replication-fails": one("dc1 cannot replicate ACLs from dc0: ACL not found. Last success: 2020-01-01T00:00:00Z.",
			"/v1/acl/replication", "2019", "2021"),
		"datacenter-unreachable": one("The datacenter dc2 has no leader.", leader+"?dc=dc2", "10.2.0.1:8300", ""),
		"peering-fails":          one("The peer east is not connected", "/v1/peerings", "ACTIVE", "FAILING"),
		"peerings-unchecked":     one("lacks peering:read", "/v1/peerings", sound(t, "a")["/v1/peerings"], "403"),
		"export-incomplete": one("Peers that call api ignore its target next in the datacenter dc2.",
			"/v1/discovery-chain/api", `"next","Datacenter":"dc1"`, `"next","Datacenter":"dc2"`),
		"border-permission": one("api leads to next, which is not exported to east.", "/v1/exported-services", `"api"`,
			`"api","Consumers":{"Peers":["east"]}`),
		"idempotency-full": one("every write with a new key gets 429.", "/v1/operator/clients", "", `{"KeysFull":true}`),
		"proxy-rejects": one("2 of the proxies at a lack part of their configuration: db rejects it.", self,
			`"Stats":{`, `"Stats":{"agent":{"proxies_rejecting":"2","proxy_rejections":"db rejects it"},`),
		"peer-routes-ignored": one("2 of the proxies at a send calls to a peer's service without its routes and splits.",
			"/v1/agent/metrics", `"Gauges":[`, `"Gauges":[{"Name":"consul.a.mesh.peer_routes_ignored","Value":2},`),
		"agent-token-denied": one("a cannot use the agent token to sync its node (ACL not found).", "/v1/agent/self",
			`"Stats":{`, `"Stats":{"agent":{"denied_token_agent":"its node (ACL not found)"},`),
		"service-token-denied": one("a cannot use the check token to sync the check disk.", "/v1/agent/self",
			`"Stats":{`, `"Stats":{"agent":{"denied_token_check":"the check disk"},`),
		"address-lost": one("DNS still returns the instances at that address", self,
			`"Stats":{`, `"Stats":{"agent":{"address_lost":"served"},`),
		"check-taken": one("At a, two checks were given the same ID: web has lost it.", self,
			`"Stats":{`, `"Stats":{"agent":{"checks_taken":"web has lost it"},`),
		"service-address-invalid": one(`The instance "w" of the service web on a has the address "10.0.0.5:80"`,
			"/v1/catalog/services", `{}`, `{"web":[]}`),
		"listener-closed": one("The listener new of the gateway web is closed on a, because its settings need Consul 2.1",
			"/v1/config/bound-api-gateway", `[]`, `[{"Name":"web","Guarded":[{"Name":"tls","KnownSince":"2.0"},
			{"Name":"new","KnownSince":"2.1"}]}]`, members, `[`, `[{"Name":"a","Status":1,"Tags":{"agent":"consul","build":"2.0.3"}},`,
			members, `"id":"a"`, `"id":"a","consul_agents":"1"`, members, `"id":"b"`, `"id":"b","consul_agents":"1"`,
			members, `"id":"c"`, `"id":"c","consul_agents":"1"`),
		"dns-token-denied": one("DNS at a finds no service: it uses the dns token, which may read no node.", "/v1/agent/self",
			`"Stats":{`, `"Stats":{"agent":{"dns_token":"the dns token, which may read no node"},`),
		"token-weak": one("a denies this token access to /v1/agent/members, so the diagnosis is incomplete.",
			"/v1/agent/members", sound(t, "a")["/v1/agent/members"], "403"),
	}
}

// TestCluster causes every fault that the doctor can find in a cluster.
func TestCluster(t *testing.T) {
	t.Parallel()
	require.Empty(t, Cluster(t.Context(), map[string]API{"1": sound(t, "a"), "2": sound(t, "b"), "3": sound(t, "c")}))
	faults := faulty(t)
	for _, r := range rules {
		if r.cluster == nil {
			continue
		}
		fault, ok := faults[r.name]
		require.True(t, ok, "no test causes %s", r.name)
		agents := map[string]API{}
		for i, f := range fault.views {
			agents[fmt.Sprintf("agent-%d", i)] = f
		}
		found := map[string]Finding{}
		for _, f := range Cluster(t.Context(), agents) {
			found[f.Name] = f
		}
		require.Contains(t, found, r.name)
		require.Contains(t, found[r.name].What, fault.says)
		require.Equal(t, r.severity, found[r.name].Severity)
		stays := slices.ContainsFunc(WithoutServices(t.Context(), agents), func(f Finding) bool { return f.Name == r.name })
		require.Equal(t, !slices.Contains(aboutServices, r.name) && r.name != "node-failing", stays, r.name)
		delete(found, r.name)
		if r.name == "listener-closed" { // only such agents close one
			delete(found, "consul-agents")
		}
		if r.name != "views-differ" { // a failed server is a finding of its own
			delete(found, "server-failed")
			require.Empty(t, found, "%s leads to more findings", r.name)
		}
	}
}

// Two clusters come first, also if only one of them is asked, or they tell no ID.
func TestTwoClustersComeFirst(t *testing.T) {
	t.Parallel()
	met := sound(t, "a", "/v1/agent/self", `"Stats":{`,
		`"Stats":{"consul":{"cluster_id":"B/A","other_clusters":"z@10.0.0.2=C/A"},`)
	for says, agents := range map[string]map[string]API{
		"Cluster C/A: z at 10.0.0.2 (not asked).": {"1": met, "2": fake{}},
		"Cluster without an ID, with the leader 10.0.0.2:8300: b": {"1": sound(t, "a"), "3": fake{},
			"2": sound(t, "b", "/v1/status/leader", "0.1", "0.2")},
	} {
		found := Cluster(t.Context(), agents)
		require.Equal(t, "two-clusters", found[0].Name)
		require.Contains(t, found[0].What, says)
	}
}

// During an upgrade, any agent that can judge the services does.
func TestServicesAreJudgedByTheNextAgent(t *testing.T) {
	t.Parallel()
	found := Cluster(t.Context(), map[string]API{"1": sound(t, "a", verdicts, sound(t, "a")[verdicts], "404"),
		"2": sound(t, "b", verdicts, `"Services":[]`, `"Services":[{"Name":"db","Status":"down"}]`)})
	require.Len(t, found, 1)
	require.Equal(t, "service-down", found[0].Name)
}

// A server with another gossip key has met none of Consul's agents, and lists them as the catalog has them.
func TestAgentsThatWereNeverHeard(t *testing.T) {
	t.Parallel()
	for heard, warns := range map[string]bool{"0": true, "2": false} {
		a := sound(t, "a", members, `"id":`, `"consul_agents":"1","id":`,
			members, `[`, `[`+strings.Repeat(`{"Status":1,"Tags":{"agent":"consul"}},`, 2),
			"/v1/agent/metrics", `"Gauges":[`, `"Gauges":[{"Name":"consul.members.consul_agents","Value":`+heard+`},`)
		require.Equal(t, warns, unheard(look(t.Context(), "1", a)) != "", "it hears %s", heard)
	}
}

// Once all servers are dead, a client knows only from gossip that there were some.
func TestClientWithoutServers(t *testing.T) {
	t.Parallel()
	client := sound(t, "host", "/v1/status/leader", `"10.0.0.1:8300"`, `""`, "/v1/agent/self", `"Server":true`,
		`"Server":false`, "/v1/agent/members", `"Status":1`, `"Status":4`)
	delete(client, configuration)
	found := Cluster(t.Context(), map[string]API{"host": client})
	require.Equal(t, "quorum-lost", found[0].Name)
	require.Equal(t, "The quorum is lost, so there is no leader. Voters alive: 0 of 3. Down: a, b, c.", found[0].What)
	for _, f := range found[1:] {
		require.NotEqual(t, Problem, f.Severity, f.What)
	}
}

// A server that starts and fails without end is always about to get its vote. That must not hide the danger.
func TestNoServerToSpare(t *testing.T) {
	t.Parallel()
	v := &view{}
	v.health.Servers = []serverHealth{{Name: "new", StableSince: time.Now()}}
	for voters, warns := range map[int]bool{1: false, 2: true, 3: false, 4: false} {
		v.raft.Servers = slices.Repeat([]server{{Voter: true}}, voters)
		require.Equal(t, warns, len(evenVoters(v)) > 0, voters)
	}
	v.health.Servers, v.raft.Servers = nil, slices.Repeat([]server{{Voter: true}}, 4)
	require.Equal(t, []string{"There are 4 voters. Their failure tolerance is 1, the same as that of 3 voters."}, evenVoters(v))
}

// A full disk is no damage, so nobody should hear that the data is to be removed.
func TestFullDiskIsNoDamage(t *testing.T) {
	t.Parallel()
	full := fmt.Errorf("open state: %w", syscall.ENOSPC)
	for _, d := range []*directory{{failed: full}, {unwritable: full}, {failed: full, total: 100, free: 0}} {
		require.NotEmpty(t, fullDirectory(d))
		require.Empty(t, unreadable(d))
		require.Empty(t, unwritable(d))
	}
}

// TestDirectory causes every fault that the doctor can find in a data directory.
func TestDirectory(t *testing.T) {
	t.Parallel()
	healthy := func() *directory {
		config := raft.Configuration{Servers: []raft.Server{{ID: "a", Suffrage: raft.Voter}}}
		return &directory{path: "/data", id: "a", total: 100 << 30, free: 50 << 30, sync: time.Millisecond,
			found: recovery.Found{First: 1, Last: 9, Config: config}}
	}
	find := func(d *directory) (names []string) {
		for _, f := range examine(func(r *rule) []string {
			if r.directory == nil {
				return nil
			}
			return r.directory(d)
		}) {
			names = append(names, f.Name)
		}
		return names
	}
	require.Empty(t, find(healthy()))
	faults := map[string]func(*directory){
		"disk-full":       func(d *directory) { d.free = 1 << 20 },
		"data-unreadable": func(d *directory) { d.failed = datadir.ErrIncomplete },
		"data-damaged":    func(d *directory) { d.verdict.State, d.found.Stateless = store.ErrDamaged, true },
		"state-missing":   func(d *directory) { d.found.Stateless = true },
		"data-newer":      func(d *directory) { d.failed = store.ErrNewer },
		"data-unwritable": func(d *directory) { d.unwritable = os.ErrPermission },
		"even-voters": func(d *directory) {
			d.found.Config.Servers = append(d.found.Config.Servers, raft.Server{ID: "b", Suffrage: raft.Voter})
		},
		"disk-slow":      func(d *directory) { d.sync = time.Second },
		"log-grows":      func(d *directory) { d.found.Last = 2_000_000 },
		"server-removed": func(d *directory) { d.id = "z" },
		"server-replaced": func(d *directory) {
			d.found.Config.Cluster, d.affiliation.Cluster, d.affiliation.ReplacedBy = "A", "A", "B/A"
		},
		"recovery-waits":   func(d *directory) { d.recovery = true },
		"data-was-damaged": func(d *directory) { d.damaged = true },
		"no-server-data":   func(d *directory) { d.failed = recovery.ErrNothing },
		"agent-runs":       func(d *directory) { d.failed = datadir.ErrInUse },
	}
	for _, r := range rules {
		if r.directory == nil {
			continue
		}
		require.Contains(t, faults, r.name, "no test causes it")
		d := healthy()
		faults[r.name](d)
		require.Equal(t, []string{r.name}, find(d))
	}
}

// TestDocumentation compares the table of findings in the documentation with the rules.
func TestDocumentation(t *testing.T) {
	t.Parallel()
	path := filepath.Join("..", "..", "..", "docs", "troubleshooting.md")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	const head = "| finding | how it is found | what to do |\n|---|---|---|\n"
	before, rest, ok := strings.Cut(string(text), head)
	require.True(t, ok)
	_, after, ok := strings.Cut(rest, "\n\n")
	require.True(t, ok)
	for _, name := range aboutServices {
		require.Contains(t, before, "`"+name+"`", "the page says what -skip-services leaves out")
		require.Contains(t, rest, "`"+name+"`", "no rule has this name")
	}
	var b strings.Builder
	for _, severity := range []Severity{Problem, Warning, Note} {
		for _, r := range rules {
			if r.severity == severity {
				fmt.Fprintf(&b, "| %s `%s` | %s | %s |\n", severity, r.name, r.how, strings.ReplaceAll(r.remedy,
					"PROGRAM ", ""))
			}
		}
	}
	golden.File(t, path, before+head+b.String()+"\n"+after)
}

// TestAnswersAreJSON keeps the prepared answers honest: a wrong one would be a fault of its own.
func TestAnswersAreJSON(t *testing.T) {
	t.Parallel()
	for path, text := range sound(t, "a") {
		require.True(t, json.Valid([]byte(text)), path)
	}
}

func TestFullDisksAreNotTakenForOtherFaults(t *testing.T) {
	t.Parallel()
	a := faulty(t)["history-short"].views[0]
	a[historyStatus] = strings.Replace(a[historyStatus], `"MaxAge"`, `"MaxBytes":8000,"MaxAge"`, 1)
	const metrics = "/v1/agent/metrics"
	a[metrics] = strings.Replace(faulty(t)["disk-slow"].views[0][metrics], `raft.fsm_pending","Value":0`,
		`disk.room_bytes","Value":-1`, 1)
	found := Cluster(t.Context(), map[string]API{"1": a})
	require.Len(t, found, 1)
	require.Contains(t, found[0].What, "because their disks are almost full")
}
