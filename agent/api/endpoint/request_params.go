package endpoint

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"concord/internal/text/typo"
)

// commonNames are the parameters of all requests. Consul's Go client sends relay-factor with every write.
var commonNames = words(`dc datacenter stale consistent leader max_stale max-stale cached index wait hash pretty token
	near relay-factor trace`)

// conditions decide whether a write takes place.
var conditions = words("cas acquire release dry-run")

// parameter describes a parameter: its value and its effect.
type parameter struct {
	value, effect string
	// narrows are the reads whose responses the parameter could make smaller. If such a read does not know the
	// parameter, the log says so, because the client gets more than it asked for. Elsewhere it has no meaning, and
	// clients send it all the same.
	narrows Trait
}

// parameters are all allowed ones, besides the places of Consul Enterprise.
var parameters = map[string]parameter{
	"accessor":      {"text", "only changes by the token with this accessor ID, or its first 8 or more characters", 0},
	"acquire":       {"session", "acquire the lock on the key for this session", 0},
	"address":       {"text", "the server's address, instead of its ID", 0},
	"allow-no-copy": {"flag", "restore even if no server can keep a copy of the replaced state", 0},
	"any":           {"flag", "allow a permission if the token has it for at least one name, whatever `Segment` says", 0},
	"canonical":     {"flag", "return the rules as the servers read them: merged, sorted, and one in each line", 0},
	"at":            {"index or time", "read the keys as they were then, from the history", 0},
	"authmethod":    {"text", "only results of this auth method", 0},
	"by": {"text", "of intentions: the side that `name` must match, source or destination; of clients: what to " +
		"group them by, client (the default), agent, address, token, method or name", 0},
	"cached": {"flag",
		"allow a response from the agent's cache, which is refreshed in the background; see Cache-Control", 0},
	"cas": {"number",
		"check-and-set: write only if the ModifyIndex has this value; 0: only if the record does not exist", 0},
	"compile-dc":           {"text", "compile as this datacenter would", 0},
	"confirm":              {"flag", "count the snapshot as a backup only when the client confirms it at `/v1/snapshot/backups`", 0},
	"connect":              {"flag", "only instances in the service mesh", 0},
	"consistent":           {"flag", "the leader confirms its leadership with a quorum before it responds", 0},
	"datacenter":           {"text", "the same as `dc`, and takes precedence over it", 0},
	"dc":                   {"text", "the datacenter to send the request to", 0},
	"diff":                 {"flag", "adds the new values, and the definitions of deregistered services and nodes", 0},
	"authors":              {"flag", "adds the descriptions of the tokens, with `acl:read`", 0},
	"deletions":            {"flag", "only deletions; of keys, only writes that did nothing else to keys", 0},
	"destination":          {"text", "the destination service", 0},
	"dns-token":            {"flag", "check the token for DNS, and say in `Stats.agent.dns_token` why it finds no service", 0},
	"dry-run":              {"flag", "only report what would change, as `DryRun` in the body does; a purge refuses it", 0},
	"enable":               {"true or false", "enable or disable maintenance mode", 0},
	"escaped":              {"flag", "percent-encode `%`, and the bytes that are not UTF-8, in the names of keys", 0},
	"exact":                {"flag", "with `recurse`: fail if the server runs an earlier release, which shows no TTLs", 0},
	"expanded":             {"flag", "include the token's policies and roles", 0},
	"filter":               {"expression", "only results that match the expression", 0},
	"flags":                {"number", "an opaque number to store with the value", 0},
	"format":               {"text, prometheus or openmetrics", "the format of the response", 0},
	"from":                 {"index or time", "only changes from then on", 0},
	"global":               {"flag", "include all datacenters", 0},
	"hash":                 {"text", "block until the content hash differs from this one", 0},
	"id":                   {"text", "the server's ID", 0},
	"index":                {"number", "block until X-Consul-Index exceeds this value", 0},
	"keys":                 {"flag", "return only the names of keys with this prefix", 0},
	"kind":                 {"text", "the kind of the service, or of the records of the history", 0},
	"language":             {"text", "json, yaml, hcl, policy (ACL rules) or entry (a config entry)", 0},
	"leader":               {"flag", "read from the leader, even if `discovery_max_stale` is set", 0},
	"limit":                {"number", "the maximum number of instances or records", 0},
	"local-only":           {"flag", "only the pool of this datacenter", 0},
	"logjson":              {"flag", "log lines in JSON", 0},
	"loglevel":             {"text", "the log level", 0},
	"max-stale":            {"duration", "the same as `max_stale`", 0},
	"max_stale":            {"duration", "allow a stale read from a server that lags by at most this time, also while it waits", 0},
	"merge-central-config": {"flag", "merge config entries into the settings of proxies", 0},
	"name":                 {"text", "only results with this name", 0},
	"near":                 {"node", "sort by estimated round-trip time from this node; _agent: from this agent", 0},
	"node":                 {"expression", "for nodes whose name matches; in the history, a name", 0},
	"node-meta":            {"key:value", "only nodes with this metadata; may be repeated", clusterList},
	"note":                 {"text", "becomes the output of the check", 0},
	"overwrite":            {"text", "the ID of the cluster whose data the snapshot of another cluster may replace", 0},
	"passing":              {"flag", "only instances whose checks all pass", clusterList | agentList},
	"peer":                 {"text", "read what was imported from this peer", clusterList},
	"pem":                  {"flag", "return only the certificates, as PEM", 0},
	"pinned":               {"flag", "with `stale`, read the state of the first server, even if it is behind", 0},
	"policy":               {"text", "only results with this policy", 0},
	"prefix":               {"text", "only results whose name begins with this text", 0},
	"pretty":               {"flag", "indented JSON", 0},
	"proxy":                {"JSON", "the configuration of a proxy that is not registered", 0},
	"prune":                {"flag", "also remove the member from the member list", 0},
	"raw":                  {"flag", "return only the value, not encoded", 0},
	"read": {"name:path",
		"stream this read, such as `web:/v1/health/service/web`; may be repeated", 0},
	"reason":       {"text", "stored in the notes of the maintenance check", 0},
	"ready":        {"flag", "respond as `/v1/agent/ready` does; releases without that route ignore it", 0},
	"read-all":     {"flag", "allow `read` only if the token may read all keys that begin with `Segment`, or all of another resource", 0},
	"recurse":      {"flag", "all keys with this prefix", 0},
	"registration": {"flag", "only the registration with its defaults, without waiting for certificates or upstreams", 0},
	"relay-factor": {"number",
		"the number of other members that also relay each response of a keyring operation", 0},
	"release":                 {"session", "release the lock that this session holds on the key", 0},
	"replace-existing-checks": {"flag", "deregister the service's checks that are not in the body", 0},
	"revive-tokens":           {"flag", "make the tokens valid again that were deleted since the snapshot", 0},
	"role":                    {"text", "only results with this role", 0},
	"segment":                 {"text", "only this network segment", clusterList},
	"separator":               {"text", "cut each name after the first separator that follows the prefix", 0},
	"seperator":               {"text", "an old spelling of `separator`", 0},
	"servers-only":            {"flag", "leave out the client agents", 0},
	"service":                 {"expression", "for agents with a service whose name matches; in the history, a name", 0},
	"servicename":             {"text", "only results with a service identity of this name", 0},
	"session":                 {"text", "only keys that this session has locked", 0},
	"since": {"number", "only changes after the Index of an earlier response; 0: everything",
		Keyed | clusterList},
	"source":      {"text", "the source service", 0},
	"source-type": {"text", "the kind of the source", 0},
	"stale":       {"flag", "allow a stale read, which any server can serve, even without a leader", 0},
	"tag":         {"text", "only results with this tag; may be repeated", clusterList | agentList},
	"type":        {"A, AAAA or SRV", "the type of the DNS query", 0},
	"to":          {"index or time", "only changes until then", 0},
	"token":       {"text", "the secret of an ACL token; prefer a header, because URLs are often logged", 0},
	"ttl":         {"duration", "the key expires after this time, unless it is written again", 0},
	"trace":       {"flag", "return a trace of the request in the header `X-Concord-Trace`", 0},
	"verdict":     {"flag", "add the health as DNS sees it", 0},
	"voter":       {"flag", "fail with 503 unless the agent that you ask is a voter that has caught up", 0},
	"wait":        {"duration", "the timeout of a blocking query", 0},
	"window":      {"10s, 1m or 15m", "the time that the counts cover; default: 1m", 0},
	"wan":         {"flag", "use the WAN pool", 0},

	"ca":           {"flag", "add why the mesh CA cannot sign or renew; not with stale", 0},
	"stall":        {"flag", "add the servers whose full disks keep all writes from committing; not with stale", 0},
	"unconfirmed":  {"flag", "add the live members that do not respond to the servers; not with stale", 0},
	"verification": {"flag", "add what each server has found in its files", 0},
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

// placeExists tells whether a namespace or partition exists: "default" is the one that all is in. The others do not
// matter to requests about things that have no place of the kind.
func (r *Route) placeExists(param, place string) bool {
	return place == "" || place == "default" || param == "ns" && r.Is(noNamespace)
}

// CheckHeaders refuses a request whose headers name a namespace or partition that does not exist here.
func (r *Route) CheckHeaders(h http.Header) error {
	for _, e := range enterprise {
		if values := h[e.header]; len(values) > 0 && !r.placeExists(e.param, values[0]) {
			return BadRequest("Invalid header: %q - %s a Consul Enterprise feature", e.header, e.what)
		}
	}
	return nil
}

// checkEdition refuses the parameters that ask for something of Consul Enterprise.
func (q *request) checkEdition() error {
	for _, e := range enterprise {
		if !q.Route.placeExists(e.param, q.Params.Get(e.param)) {
			return BadRequest("Invalid query parameter: %q - %s a Consul Enterprise feature", e.param, e.what)
		}
	}
	if q.Route.Is(methodNamespace) && !q.Route.placeExists("authmethod-ns", q.Params.Get("authmethod-ns")) {
		return BadRequest(`Invalid query parameter: "authmethod-ns" - Namespaces are a Consul Enterprise feature`)
	}
	if q.Params.Get("sg") != "" || q.Route.Is(samenessGroups) && q.Params.Get("sameness-group") != "" {
		return &userError{"sameness groups are not supported in consul CE"}
	}
	return nil
}

// checkParams refuses the unknown parameters that cannot be ignored: slips of the route's parameters, the conditions of
// a write, which would be unconditional without its "cas", and "since", which changes the form of a read's response. It
// logs the other unknown parameters of a write, and the filters that a read does not have: Consul ignores them, so
// programs send "?passing" to the catalog.
func (q *request) checkParams() error {
	path, known := q.Route.Resource.Prefix, q.Route.Params
	if err := q.checkEdition(); err != nil {
		return err
	}
	var ignored []string
	for name, values := range q.Params {
		if slices.Contains(commonNames, name) || slices.Contains(known, name) || asksNothing(name, values) {
			continue
		}
		if meant := q.Route.meant(name); meant != "" {
			return BadRequest("%s. Did you mean %q?", q.Route.lacks(name), meant)
		}
		var matters bool
		if q.Route.Method == http.MethodGet {
			if !q.Route.Is(parameters[name].narrows) {
				continue
			}
			matters = name == "since"
		} else {
			// Without a qualifier, an intention would be that of the local service.
			matters = slices.Contains(conditions, name) ||
				CheckQualifier(name, values[0]) != nil && strings.HasPrefix(path, "/v1/connect/intentions")
		}
		if matters {
			return BadRequest("%s", q.Route.lacks(name))
		}
		ignored = append(ignored, shownName(name))
	}
	if ignored != nil {
		q.logIgnored(path, ignored)
	}
	return nil
}

// lacks is the error text for a parameter that the route does not have.
func (r *Route) lacks(name string) string {
	return fmt.Sprintf("Invalid query parameter: %q - %s %s accepts %s", name, r.Method, r.Resource.Prefix,
		strings.Join(slices.Concat(r.Params, commonNames), ", "))
}

// noSlips look like slips, but clients mean them. Consul has node, note and cas on other routes. The others defeat
// caches.
var noSlips = words("node note cas cache _dc")

// meant returns the parameter of the route of which an unknown name is a slip; empty: there is none.
func (r *Route) meant(name string) string {
	if name == "" || r.Is(passesParams) || slices.Contains(noSlips, name) {
		return ""
	}
	name = strings.ToLower(name)
	for _, known := range [][]string{r.Params, commonNames} {
		if i := slices.IndexFunc(known, func(own string) bool { return isSlip(name, own) }); i >= 0 {
			return known[i]
		}
	}
	return ""
}

// isSlip compares a name in lower case with a parameter.
func isSlip(name, own string) bool {
	if len(own) == 2 { // one common letter is chance: t, ts and ap are no slips of to and at
		return strings.Contains(name, own[:1]) && strings.Contains(name, own[1:]) && typo.Slip(name, own)
	}
	// A slip leaves one end of a longer word as it is. That saves most comparisons, of which a request can ask for many.
	return (name[0] == own[0] || name[len(name)-1] == own[len(own)-1]) && typo.Slip(name, own)
}

// logIgnored names the parameters that had no effect. Their values may be secrets. Anybody can cause such lines, so
// there are few for each group of endpoints.
func (q *request) logIgnored(path string, names []string) {
	slices.Sort(names)
	q.api.limited.Hint(hclog.Warn, "parameters "+groupOf(path),
		"agent.http: Ignoring parameters that the endpoint lacks",
		"method", q.Route.Method, "path", path, "parameters", Truncate(strings.Join(names, " ")),
		"from", q.call.Caller.Address)
}

// checkWriteParams refuses parameters whose meaning a write would have to guess: conditions with two values, and flags
// that say neither yes nor no. Flags that say no count as absent. Consul's writes take every flag for a yes, but
// "?recurse=false" must not delete a tree.
func (q *request) checkWriteParams(known []string) error {
	for _, name := range conditions {
		if values := q.Params[name]; len(slices.Compact(slices.Clone(values))) > 1 {
			return BadRequest("Invalid query parameter: %q has several values, and may have only one", name)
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
			delete(q.Params, name)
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
	return parameters[name].narrows != 0 && !slices.ContainsFunc(values, func(v string) bool { return v != "" })
}

// CheckKnown refuses all parameters that the route does not have.
func (r *Route) CheckKnown(params url.Values) error {
	for name := range params {
		if !slices.Contains(commonNames, name) && !slices.Contains(r.Params, name) {
			return BadRequest("the read has no parameter %s", shownName(name))
		}
	}
	return nil
}
