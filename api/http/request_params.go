package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"concord/internal/typo"
)

// commonNames are the parameters of all requests. Consul's Go client sends relay-factor with every write.
var commonNames = words(`dc datacenter stale consistent leader max_stale max-stale cached index wait hash pretty token
	near relay-factor trace`)

// Reads that answer lists, by the beginnings of their paths.
var (
	ofCluster = words("/v1/catalog/ /v1/health/ /v1/coordinate/ /v1/agent/members")
	ofAgent   = words("/v1/agent/services /v1/agent/checks /v1/agent/health/service/name/")
	ofBoth    = slices.Concat(ofCluster, ofAgent)
)

// ofInstances are the reads that Consul Enterprise can answer for a sameness group.
var ofInstances = words("/v1/health/service/ /v1/health/connect/ /v1/health/ingress/")

// conditions decide whether a write takes place.
var conditions = words("cas acquire release")

// parameter describes a parameter: its value and its effect.
type parameter struct {
	value, effect string
	// narrows are the reads whose answers the parameter could make smaller. If such a read does not know the parameter,
	// the log says so, because the client gets more than it asked for. Elsewhere it has no meaning, and clients send it
	// all the same.
	narrows []string
}

// parameters are all allowed ones, besides the places of Consul Enterprise.
var parameters = map[string]parameter{
	"accessor":   {"text", "only changes by the token with this accessor ID, or its first 8 or more characters", nil},
	"acquire":    {"session", "acquire the lock on the key for this session", nil},
	"address":    {"text", "the server's address, instead of its ID", nil},
	"at":         {"index or time", "read the keys as they were then, from the history", nil},
	"authmethod": {"text", "only results of this auth method", nil},
	"by": {"text", "of intentions: the side that `name` must match, source or destination; of clients: what to " +
		"group them by, client (the default), agent, address, token, method or name", nil},
	"cached": {"flag",
		"allow a response from the agent's cache, which is refreshed in the background; see Cache-Control", nil},
	"cas": {"number",
		"check-and-set: write only if the ModifyIndex has this value; 0: only if the record does not exist", nil},
	"compile-dc":           {"text", "compile as this datacenter would", nil},
	"connect":              {"flag", "only instances in the service mesh", nil},
	"consistent":           {"flag", "the leader confirms its leadership with a quorum before it responds", nil},
	"datacenter":           {"text", "the same as `dc`, and takes precedence over it", nil},
	"dc":                   {"text", "the datacenter to send the request to", nil},
	"diff":                 {"flag", "adds the new values, and the definitions of deregistered services and nodes", nil},
	"authors":              {"flag", "adds the descriptions of the tokens, with `acl:read`", nil},
	"deletions":            {"flag", "only deletions; of keys, only writes that did nothing else to keys", nil},
	"destination":          {"text", "the destination service", nil},
	"dry-run":              {"flag", "only report what would change, as `DryRun` in the body does", nil},
	"enable":               {"true or false", "enable or disable maintenance mode", nil},
	"expanded":             {"flag", "include the token's policies and roles", nil},
	"filter":               {"expression", "only results that match the expression", nil},
	"flags":                {"number", "an opaque number to store with the value", nil},
	"format":               {"text, prometheus or openmetrics", "the format of the response", nil},
	"from":                 {"index or time", "only changes from then on", nil},
	"global":               {"flag", "include all datacenters", nil},
	"hash":                 {"text", "block until the content hash differs from this one", nil},
	"id":                   {"text", "the server's ID", nil},
	"index":                {"number", "block until X-Consul-Index exceeds this value", nil},
	"keys":                 {"flag", "return only the names of keys with this prefix", nil},
	"kind":                 {"text", "the kind of the service, or of the records of the history", nil},
	"language":             {"text", "json, yaml, hcl, policy (ACL rules) or entry (a config entry)", nil},
	"leader":               {"flag", "read from the leader, even if `discovery_max_stale` is set", nil},
	"limit":                {"number", "the maximum number of instances or records", nil},
	"local-only":           {"flag", "only the pool of this datacenter", nil},
	"logjson":              {"flag", "log lines in JSON", nil},
	"loglevel":             {"text", "the log level", nil},
	"max-stale":            {"duration", "the same as `max_stale`", nil},
	"max_stale":            {"duration", "allow a stale read from a server that lags by at most this time, also while it waits", nil},
	"merge-central-config": {"flag", "merge config entries into the settings of proxies", nil},
	"name":                 {"text", "only results with this name", nil},
	"near":                 {"node", "sort by estimated round-trip time from this node; _agent: from this agent", nil},
	"node":                 {"expression", "for nodes whose name matches; in the history, a name", nil},
	"node-meta":            {"key:value", "only nodes with this metadata; may be repeated", ofCluster},
	"note":                 {"text", "becomes the output of the check", nil},
	"passing":              {"flag", "only instances whose checks all pass", ofBoth},
	"peer":                 {"text", "read what was imported from this peer", ofCluster},
	"pem":                  {"flag", "return only the certificates, as PEM", nil},
	"pinned":               {"flag", "with `stale`, read the state of the first server, even if it is behind", nil},
	"policy":               {"text", "only results with this policy", nil},
	"prefix":               {"text", "only results whose name begins with this text", nil},
	"pretty":               {"flag", "indented JSON", nil},
	"proxy":                {"JSON", "the configuration of a proxy that is not registered", nil},
	"prune":                {"flag", "also remove the member from the member list", nil},
	"raw":                  {"flag", "return only the value, not encoded", nil},
	"read": {"name:path",
		"stream this read, such as `web:/v1/health/service/web`; may be repeated", nil},
	"reason":  {"text", "stored in the notes of the maintenance check", nil},
	"ready":   {"flag", "respond as `/v1/agent/ready` does; releases without that route ignore it", nil},
	"recurse": {"flag", "all keys with this prefix", nil},
	"relay-factor": {"number",
		"the number of other members that also relay each response of a keyring operation", nil},
	"release":                 {"session", "release the lock that this session holds on the key", nil},
	"replace-existing-checks": {"flag", "deregister the service's checks that are not in the body", nil},
	"role":                    {"text", "only results with this role", nil},
	"segment":                 {"text", "only this network segment", ofCluster},
	"separator":               {"text", "cut each name after the first separator that follows the prefix", nil},
	"seperator":               {"text", "an old spelling of `separator`", nil},
	"servers-only":            {"flag", "leave out the client agents", nil},
	"service":                 {"expression", "for agents with a service whose name matches; in the history, a name", nil},
	"servicename":             {"text", "only results with a service identity of this name", nil},
	"session":                 {"text", "only keys that this session has locked", nil},
	"since": {"number", "only changes after the Index of an earlier response; 0: everything",
		append(words("/v1/kv/"), ofCluster...)},
	"source":      {"text", "the source service", nil},
	"source-type": {"text", "the kind of the source", nil},
	"stale":       {"flag", "allow a stale read, which any server can serve, even without a leader", nil},
	"tag":         {"text", "only results with this tag; may be repeated", ofBoth},
	"to":          {"index or time", "only changes until then", nil},
	"token":       {"text", "the secret of an ACL token; prefer a header, because URLs are often logged", nil},
	"ttl":         {"duration", "the key expires after this time, unless it is written again", nil},
	"trace":       {"flag", "return a trace of the request in the header `X-Concord-Trace`", nil},
	"verdict":     {"flag", "add the health as DNS sees it", nil},
	"voter":       {"flag", "fail with 503 unless the agent that you ask is a voter that has caught up", nil},
	"wait":        {"duration", "the timeout of a blocking query", nil},
	"window":      {"10s, 1m or 15m", "the time that the counts cover; default: 1m", nil},
	"wan":         {"flag", "use the WAN pool", nil},

	"verification": {"flag", "add what each server has found in its files", nil},
}

// inPath are the parts of paths that a request fills in.
var inPath = map[string]string{
	"accessor":   "the accessor ID of a token",
	"address":    "the gossip address of an agent",
	"check":      "the ID of a check",
	"datacenter": "the name of a datacenter",
	"gateway":    "the name of a gateway",
	"id":         "the ID; with GET, some of these may be named instead",
	"intention":  "the ID of an intention",
	"key":        "a key or a key prefix; it can contain slashes",
	"kind":       "the kind, such as service-defaults for config entries",
	"method":     "the name of an auth method",
	"name":       "the name",
	"node":       "the name of a node",
	"path":       "a path",
	"peer":       "the name of a peer",
	"policy":     "the ID of a policy",
	"query":      "the ID of a prepared query; to execute it, also its name",
	"role":       "the ID of a role",
	"rule":       "the ID of a binding rule",
	"service":    "the name of a service; at an agent, the ID of an instance",
	"session":    "the ID of a session",
	"state":      "passing, warning, critical or any",
}

func words(s string) []string { return strings.Fields(s) }

// enterprise are the places of Consul Enterprise, by parameter and by header.
var enterprise = []struct{ param, header, what string }{
	{"ns", "X-Consul-Namespace", "Namespaces are"},
	{"partition", "X-Consul-Partition", "Partitions are"},
}

// withoutNamespace are the reads about things that belong to no namespace, so that a namespace changes nothing.
var withoutNamespace = words("/v1/agent/members /v1/catalog/nodes /v1/query")

// placeExists tells whether a namespace or partition exists: "default" is the one that all is in. The others do not
// matter to requests about things that have no place of the kind.
func (q *request) placeExists(param, place string) bool {
	return place == "" || place == "default" ||
		param == "ns" && q.r.Method == http.MethodGet && slices.Contains(withoutNamespace, q.r.URL.Path)
}

// header is Header.Get for a name that is canonical already.
func (q *request) header(name string) string {
	if values := q.r.Header[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// checkPlace refuses requests about a place that does not exist here.
func (q *request) checkPlace() error {
	for _, e := range enterprise {
		if !q.placeExists(e.param, q.header(e.header)) {
			return badRequest("Invalid header: %q - %s a Consul Enterprise feature", e.header, e.what)
		}
	}
	return nil
}

// checkEdition refuses the parameters that ask for something of Consul Enterprise.
func (q *request) checkEdition(path string) error {
	for _, e := range enterprise {
		if !q.placeExists(e.param, q.params.Get(e.param)) {
			return badRequest("Invalid query parameter: %q - %s a Consul Enterprise feature", e.param, e.what)
		}
	}
	if path == "/v1/acl/tokens" && !q.placeExists("authmethod-ns", q.params.Get("authmethod-ns")) {
		return badRequest(`Invalid query parameter: "authmethod-ns" - Namespaces are a Consul Enterprise feature`)
	}
	if q.params.Get("sg") != "" || slices.Contains(ofInstances, path) && q.params.Get("sameness-group") != "" {
		return &userError{"sameness groups are not supported in consul CE"}
	}
	return nil
}

// checkParams refuses the unknown parameters that cannot be ignored. With writes those are the conditions, also
// misspelt ones: without its "cas" a write would be unconditional. With reads it is "since", which changes the form of
// the answer. It logs the other unknown parameters of a write, and the filters that a read does not have: Consul
// ignores them, so programs send "?passing" to the catalog.
func (q *request) checkParams(path string, known []string) error {
	if err := q.checkEdition(path); err != nil {
		return err
	}
	var ignored []string
	for name, values := range q.params {
		if slices.Contains(commonNames, name) || slices.Contains(known, name) || asksNothing(name, values) {
			continue
		}
		var matters bool
		if q.r.Method == http.MethodGet {
			begins := func(prefix string) bool { return strings.HasPrefix(path, prefix) }
			if !slices.ContainsFunc(parameters[name].narrows, begins) {
				continue
			}
			matters = name == "since"
		} else {
			meant := func(condition string) bool {
				return name == condition || slices.Contains(known, condition) && typo.Slip(name, condition)
			}
			matters = slices.ContainsFunc(conditions, meant)
		}
		if matters {
			return badRequest("Invalid query parameter: %q - %s %s accepts %s", name, q.r.Method, path,
				strings.Join(slices.Concat(known, commonNames), ", "))
		}
		ignored = append(ignored, shownName(name))
	}
	if ignored != nil {
		q.logIgnored(path, ignored)
	}
	return nil
}

// logIgnored names the parameters that had no effect. Their values may be secrets. Anybody can cause such lines, so
// there are few for each group of endpoints.
func (q *request) logIgnored(path string, names []string) {
	slices.Sort(names)
	q.s.conns.log.Hint(hclog.Warn, "parameters "+groupOf(path), "agent.http: Ignoring parameters that the endpoint lacks",
		"method", q.r.Method, "path", path, "parameters", cut(strings.Join(names, " ")), "from", q.r.RemoteAddr)
}

// checkChange refuses parameters whose meaning a write would have to guess: conditions with two values, and flags that
// say neither yes nor no. Flags that say no count as absent. Consul's writes take every flag for a yes, but
// "?recurse=false" must not delete a tree.
func (q *request) checkChange(known []string) error {
	for _, name := range conditions {
		if values := q.params[name]; len(slices.Compact(slices.Clone(values))) > 1 {
			return badRequest("Invalid query parameter: %q has several values, and may have only one", name)
		}
	}
	for _, name := range known {
		if parameters[name].value != "flag" || !q.has(name) {
			continue
		}
		yes, err := q.flag(name)
		if err != nil {
			return err
		}
		if !yes {
			delete(q.params, name)
		}
	}
	return nil
}

// asksNothing tells whether a parameter lacks the value without which it narrows nothing.
func asksNothing(name string, values []string) bool {
	switch name {
	case "ns", "partition", "sg": // only those without a meaning get so far
		return true
	case "passing":
		return false
	case "acquire", "release": // clients send all that they have, also with deletions
		return values[0] == "" && len(values) == 1
	}
	return parameters[name].narrows != nil && !slices.ContainsFunc(values, func(v string) bool { return v != "" })
}
