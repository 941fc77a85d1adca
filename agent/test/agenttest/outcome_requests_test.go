package agenttest

import (
	"time"

	"concord/agent/test/routecalls"
	"concord/catalog/level"
)

// requestGenerator makes any number of requests for one route, each of which has an effect. Requests are written as in
// package routecalls, and $n is a new number each time.
type requestGenerator struct {
	request string
	// opposite is a write after which the same request has an effect again. It is made before the request, and as the
	// later write that the request must not overwrite. It is empty if the request creates a record with a new ID, or
	// removes one that cannot come back.
	opposite string
	// before is a request that comes first. $id, $secret and $response are from its response.
	before string
	// prepare follows it, for what no request can do.
	prepare func(*stage)
	// shows reads an effect that is neither in the servers' tables, nor in the agent's services, checks and tokens.
	shows func(*stage) string
	// lag is how long the effect may take in the background.
	lag time.Duration

	front  frontRole // empty: the fault chooses
	status int       // without a fault; 0: 200
	partly string    // is in a response which says that only some members have carried the request out

	changesNothing bool
	public         bool // It needs no permission of the caller's token.
	elects         bool // Its effect is an election.
	bestEffort     bool // The guarantees allow that it is repeated, or lost in an election.
}

// requestGroup has generators that share a stage.
type requestGroup struct {
	name         string
	generators   []requestGenerator
	setup        func(*stage)
	foundedBy    uint8 // as Agent.Level
	irreversible bool  // Each effect needs a new stage.
}

var requestGroups = []requestGroup{
	{name: "sample", generators: sampleRequests}, // The first tier runs the faults of only this one.
	{name: "keys", generators: keyRequests},
	{name: "catalog", generators: catalogRequests},
	{name: "acl", generators: aclRequests, setup: (*stage).addAuthMethods},
	{name: "mesh", generators: meshRequests, setup: (*stage).addPeer},
	{name: "agent", generators: agentRequests},
	{name: "members", generators: memberRequests},
	{name: "federation", generators: federationRequests, setup: (*stage).addDatacenter},
	{name: "reads", generators: readRequests},
	{name: "rotation", irreversible: true, generators: []requestGenerator{ // A cluster keeps only 16 roots.
		{request: configureCA + `"PrivateKeyBits":384}}`, opposite: configureCA + `"PrivateKeyBits":256}}`},
	}},
	{name: "upgrade", foundedBy: level.Newest - 1, setup: (*stage).upgradeServers, irreversible: true,
		generators: []requestGenerator{
			{request: "POST /v1/operator/upgrade/finish", shows: (*stage).format},
			{request: "PUT /v1/operator/upgrade/finish", shows: (*stage).format},
		}},
	{name: "switch", setup: (*stage).addRivalCluster, irreversible: true, generators: []requestGenerator{
		{request: "PUT /v1/agent/switch-cluster/$extraAddress", shows: (*stage).extraStatus, front: atClient},
	}},
}

const (
	writeKey         = "PUT /v1/kv/k $n"
	registerExternal = `PUT /v1/catalog/register {"Node":"external","Address":"192.0.2.1",
		"Service":{"Service":"web","Port":$n,"Connect":{"Native":true}}}`
	createSession = `PUT /v1/session/create {"Node":"external","Checks":[],"TTL":"1h"}`
	configureCA   = `PUT /v1/connect/ca/configuration {"Provider":"consul","Config":{"PrivateKeyType":"ec",`
	writeDefaults = `PUT /v1/config {"Kind":"service-defaults","Name":"web","Meta":{"n":"$n"}}`
)

// overwriting is the generator of a request that is its own opposite, because it has $n.
func overwriting(request string) requestGenerator {
	return requestGenerator{request: request, opposite: request}
}

// updating is overwriting for a record that another request creates.
func updating(create, request string) requestGenerator {
	return requestGenerator{before: create, request: request, opposite: request}
}

func reading(request string) requestGenerator {
	return requestGenerator{request: request, changesNothing: true}
}

// sampleRequests are a command, a procedure, and a request of many steps.
var sampleRequests = []requestGenerator{
	overwriting(writeKey),
	overwriting(configureCA + `"LeafCertTTL":"72h${n}s"}}`),
	{request: "PUT /v1/snapshot $response", before: "GET /v1/snapshot", opposite: writeKey},
}

var keyRequests = []requestGenerator{
	overwriting(`PUT /v1/snapshot/backups {"Interval":"${n}1h"}`),
	{request: "PUT /v1/snapshot/undo/1", status: 404, changesNothing: true},
	{request: "DELETE /v1/snapshot/copy/1", changesNothing: true},
	{request: "PUT /v1/kv/k?cas=0&ttl=1h v", opposite: "DELETE /v1/kv/k"},
	{request: "PUT /v1/kv/lock?acquire=$id v", before: createSession, opposite: "DELETE /v1/kv/lock"},
	{request: "DELETE /v1/kv/k", opposite: writeKey},
	{request: `PUT /v1/txn [{"KV":{"Verb":"set","Key":"k"}},{"KV":{"Verb":"set","Key":"k$n"}}]`, opposite: writeKey},
	{request: `PUT /v1/txn [{"KV":{"Verb":"set","Key":"k$n"}},{"KV":{"Verb":"get","Key":"none"}}]`, status: 409,
		changesNothing: true},
	{request: `PUT /v1/history/revert {"Key":"k","At":"$lastChange"}`, before: writeKey,
		prepare: (*stage).noteLastChange, opposite: writeKey},
	{request: `PUT /v1/history/undo {"Index":$lastChange}`, before: writeDefaults, prepare: (*stage).noteLastChange},
	{request: "DELETE /v1/history?name=secret", before: "PUT /v1/kv/secret $n", opposite: "PUT /v1/kv/secret $n",
		shows: showing("GET /v1/history?kind=history&limit=1")},
	{request: createSession},
	{request: "PUT /v1/session/destroy/$id", before: createSession},
	// A renewal only restarts a timer, and may be repeated. TestARefusedRenewalRenewsNothing in node sees that timer.
	{request: "PUT /v1/session/renew/$id", before: createSession, changesNothing: true},
}

const (
	createQuery = `POST /v1/query {"Name":"q$n","Service":{"Service":"web"}}`
	moveNode    = `PUT /v1/coordinate/update {"Node":"external","Coord":{"Vec":[0,0,0,0,0,0,0,0],"Error":1,
		"Height":0.${n}1}}`
	assignIP = `PUT /v1/internal/service-virtual-ip {"Service":"web","ManualVIPs":`
)

var catalogRequests = []requestGenerator{
	overwriting(registerExternal),
	{request: `PUT /v1/catalog/deregister {"Node":"external"}`, opposite: registerExternal},
	{request: moveNode, opposite: moveNode, lag: 6 * time.Second, bestEffort: true},
	{request: assignIP + `["192.0.2.2"]}`, opposite: assignIP + `["192.0.2.3"]}`},
	{request: createQuery},
	updating(createQuery, `PUT /v1/query/$id {"Name":"q$n","Service":{"Service":"web"}}`),
	{request: "DELETE /v1/query/$id", before: createQuery},
	overwriting(`PUT /v1/operator/autopilot/configuration {"CleanupDeadServers":false,"MaxTrailingLogs":100$n}`),
}

const (
	createToken  = "PUT /v1/acl/token {}"
	createPolicy = `PUT /v1/acl/policy {"Name":"p$n"}`
	createRole   = `PUT /v1/acl/role {"Name":"r$n"}`
	ruleBody     = `{"AuthMethod":"m","BindType":"service","BindName":"s$n"}`
	createRule   = "PUT /v1/acl/binding-rule " + ruleBody
	issuerKeys   = `"Type":"jwt","Config":{"JWKSURL":"` + issuerURL + `/keys","JWTSupportedAlgs":["ES256"]}`
	methodBody   = `{"Name":"m","Description":"$n",` + issuerKeys + `}`
	loginByJWT   = `POST /v1/acl/login {"AuthMethod":"jwt","BearerToken":"$jwt"}`
	beginOIDC    = `POST /v1/acl/oidc/auth-url {"AuthMethod":"oidc","RedirectURI":"http://localhost/"}`
)

var aclRequests = []requestGenerator{
	{request: "PUT /v1/acl/bootstrap", prepare: (*stage).allowBootstrap, public: true,
		front: atLeader}, // No other agent takes a reset.
	{request: createToken},
	updating(createToken, `PUT /v1/acl/token/$id {"Description":"$n"}`),
	{request: "PUT /v1/acl/token/$id/clone {}", before: createToken},
	{request: "DELETE /v1/acl/token/$id", before: createToken},
	{request: createPolicy},
	updating(createPolicy, `PUT /v1/acl/policy/$id {"Name":"p$n"}`),
	{request: "DELETE /v1/acl/policy/$id", before: createPolicy},
	{request: createRole},
	updating(createRole, `PUT /v1/acl/role/$id {"Name":"r$n"}`),
	{request: "DELETE /v1/acl/role/$id", before: createRole},
	overwriting("PUT /v1/acl/auth-method " + methodBody),
	overwriting("PUT /v1/acl/auth-method/m " + methodBody),
	{request: "DELETE /v1/acl/auth-method/m", opposite: "PUT /v1/acl/auth-method " + methodBody},
	{request: createRule},
	updating(createRule, "PUT /v1/acl/binding-rule/$id "+ruleBody),
	{request: "DELETE /v1/acl/binding-rule/$id", before: createRule},
	{request: loginByJWT, public: true},
	{request: "POST /v1/acl/logout?token=$secret", before: loginByJWT, public: true},
	reading(beginOIDC),
	{request: `POST /v1/acl/oidc/callback {"AuthMethod":"oidc","State":"$state","Code":"$code"}`, before: beginOIDC,
		prepare: (*stage).visitIssuer, public: true},
}

const (
	exactIntention  = "/v1/connect/intentions/exact?source=web&destination=db"
	writeIntention  = "PUT " + exactIntention + ` {"Action":"allow","Description":"$n"}`
	intentionBody   = `{"SourceName":"s$n","DestinationName":"web","Action":"allow"}`
	createIntention = "POST /v1/connect/intentions " + intentionBody
	invitePeer      = `POST /v1/peering/token {"PeerName":"north"}`
	dialPeer        = `POST /v1/peering/establish {"PeerName":"partner","PeeringToken":"$invitation"}`
)

var meshRequests = []requestGenerator{
	overwriting(writeDefaults),
	{request: `PUT /v1/config?cas=0 {"Kind":"service-defaults","Name":"db"}`,
		opposite: "DELETE /v1/config/service-defaults/db"},
	{request: "DELETE /v1/config/service-defaults/web", opposite: writeDefaults},
	overwriting(writeIntention),
	{request: "DELETE " + exactIntention, opposite: writeIntention},
	{request: createIntention},
	updating(createIntention, "PUT /v1/connect/intentions/$id "+intentionBody),
	{request: "DELETE /v1/connect/intentions/$id", before: createIntention},
	{request: invitePeer, opposite: "DELETE /v1/peering/north"},
	{request: "DELETE /v1/peering/north", opposite: invitePeer},
	{request: dialPeer, prepare: (*stage).getInvitation, opposite: "DELETE /v1/peering/partner",
		lag: 500 * time.Millisecond},
	{request: "GET /v1/peerings", prepare: (*stage).connectPeer, changesNothing: true},
}

const (
	registerService = `PUT /v1/agent/service/register {"Name":"local-web","Port":$n}`
	registerCheck   = `PUT /v1/agent/check/register {"Name":"local-disk","TTL":"1h","Notes":"$n"}`
)

var agentRequests = []requestGenerator{
	overwriting(registerService),
	{request: `PUT /v1/agent/service/register {"Name":"local-db","Checks":[{"TTL":"1h"},{"TTL":"1h","Status":"odd"}]}`,
		status: 400, changesNothing: true},
	{request: `PUT /v1/agent/service/register {"Name":"local-db","Port":1,
		"Connect":{"SidecarService":{"Check":{"TTL":"1h","Status":"odd"}}}}`, status: 400, changesNothing: true},
	{request: "PUT /v1/agent/service/deregister/local-web", opposite: registerService},
	{request: "PUT /v1/agent/service/maintenance/local-web?enable=true", before: registerService,
		opposite: "PUT /v1/agent/service/maintenance/local-web?enable=false"},
	{request: "PUT /v1/agent/maintenance?enable=true", opposite: "PUT /v1/agent/maintenance?enable=false"},
	overwriting(registerCheck),
	{request: "PUT /v1/agent/check/deregister/local-disk", opposite: registerCheck},
	updating(registerCheck, "PUT /v1/agent/check/pass/local-disk?note=$n"),
	updating(registerCheck, "PUT /v1/agent/check/warn/local-disk?note=$n"),
	updating(registerCheck, "PUT /v1/agent/check/fail/local-disk?note=$n"),
	updating(registerCheck, `PUT /v1/agent/check/update/local-disk {"Status":"passing","Output":"$n"}`),
	overwriting(`PUT /v1/agent/token/dns {"Token":"t$n"}`),
	{request: "PUT /v1/agent/reload", prepare: configuring(`services { name = "local-file", port = $n }`), front: atClient},
	// These files are valid, but scripts are enabled only by a restart.
	{request: "PUT /v1/agent/reload", front: atClient, status: 500, changesNothing: true, shows: (*stage).nodeMeta,
		prepare: configuring(`node_meta { n = "$n" }, enable_local_script_checks = true
			checks { name = "local-script", args = ["true"], interval = "1h" }`)},
	{request: "PUT /v1/event/fire/deploy", shows: func(s *stage) string { return eventsAt(s.front) }, lag: time.Second},
}

var memberRequests = []requestGenerator{
	{request: "POST /v1/operator/raft/transfer-leader", shows: (*stage).term, elects: true, front: atClient},
	{request: "PUT /v1/operator/raft/transfer-leader", shows: (*stage).term, elects: true, front: atClient},
	{request: "DELETE /v1/operator/raft/peer?id=$extraID", prepare: (*stage).addFailedServer, shows: (*stage).peerCount},
	{request: "PUT /v1/agent/force-leave/$extraName", prepare: (*stage).addFailedServer, shows: (*stage).extraStatus,
		lag: 2 * time.Second},
	{request: "PUT /v1/agent/join/$extraAddress", prepare: (*stage).addLoneAgent, shows: (*stage).extraStatus},
	{request: "PUT /v1/agent/leave", prepare: (*stage).startFront, front: atClient, lag: time.Second},
}

const (
	oldGossipKey = ` /v1/operator/keyring {"Key":"` + routecalls.GossipKey + `"}`
	newGossipKey = ` /v1/operator/keyring {"Key":"3lg9DxVfKNzI8O+IQ5Ek+Q=="}`
)

// changingKeys is the generator of a key operation. Only a client agent makes a request of the servers for it.
func changingKeys(request, opposite string) requestGenerator {
	return requestGenerator{request: request, opposite: opposite, shows: (*stage).keyring, lag: 3 * time.Second,
		front: atClient, partly: " occurred:"}
}

var federationRequests = []requestGenerator{
	{request: "PUT /v1/kv/k?dc=dc2 $n", opposite: "PUT /v1/kv/k?dc=dc2 $n", shows: showing("GET /v1/kv/k?dc=dc2"),
		lag: 200 * time.Millisecond},
	{request: "PUT /v1/event/fire/deploy?dc=dc2", shows: func(s *stage) string { return eventsAt(s.extra) },
		lag: 200 * time.Millisecond},
	changingKeys("POST"+newGossipKey, "DELETE"+newGossipKey),
	changingKeys("DELETE"+newGossipKey, "POST"+newGossipKey),
	changingKeys("PUT"+newGossipKey, "PUT"+oldGossipKey),
}

// readRequests are the routes that only read although they are no GET, and a GET for each procedure that only reads.
var readRequests = []requestGenerator{
	reading(`POST /v1/agent/connect/authorize {"Target":"web",
		"ClientCertURI":"spiffe://$domain/ns/default/dc/dc1/svc/db"}`),
	reading(`POST /v1/acl/templated-policy/preview/builtin/service {"Name":"web"}`),
	reading(`POST /v1/internal/acl/authorize [{"Resource":"acl","Access":"read"}]`),
	reading("POST /v1/internal/ui/proofread?language=json {}"),
	reading(`POST /v1/discovery-chain/web {"OverrideProtocol":"http"}`),
	{request: "PUT /v1/snapshot/dry-run $response", before: "GET /v1/snapshot", changesNothing: true},
	reading("GET /v1/snapshot/copies"),
	reading("GET /v1/status/peers"),
	reading("GET /v1/catalog/datacenters"),
	reading("GET /v1/coordinate/datacenters"),
	reading("GET /v1/acl/replication"),
	reading("GET /v1/agent/connect/ca/leaf/s$n"),
	reading("GET /v1/operator/raft/configuration"),
	reading("GET /v1/operator/autopilot/state"),
	reading("GET /v1/operator/upgrade?stale"),
	{request: "GET /v1/operator/keyring", changesNothing: true, shows: (*stage).keyring, front: atClient},
}
