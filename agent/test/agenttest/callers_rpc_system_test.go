//go:build system

package agenttest

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"concord/agent/test/routecalls"

	"github.com/stretchr/testify/require"
)

// consulCallerWithTLS calls a server of dc1 with the certificate of a client agent.
func consulCallerWithTLS(host, server *Agent) *consulCaller {
	w := host.w
	own := filepath.Join(w.dir, host.IP.String())
	pair, err := tls.LoadX509KeyPair(own+".pem", own+"-key.pem")
	require.NoError(w, err)
	root, err := os.ReadFile(filepath.Join(w.dir, "ca.pem"))
	require.NoError(w, err)
	config := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool(), ServerName: "server.dc1.consul"}
	require.True(w, config.RootCAs.AppendCertsFromPEM(root))
	return &consulCaller{host: host, servers: []*Agent{server}, tls: config}
}

// asRPC translates a read as Consul's agent does. A method ignores the arguments of the others.
func (r comparedRead) asRPC() (method, reply string, args rpcArgs) {
	var name string
	if around := nameInRoute.Split("/v1/"+r.route, 2); len(around) == 2 {
		name = strings.TrimSuffix(strings.TrimPrefix(r.url.Path, around[0]), around[1])
	}
	p := r.url.Query()
	pair := rpcArgs{"SourceName": p.Get("source"), "DestinationName": p.Get("destination"), "SourceType": "consul"}
	args = rpcArgs{"Token": r.secret, "Datacenter": cmp.Or(p.Get("dc"), "dc1"), "AllowStale": p.Has("stale"),
		"Filter": p.Get("filter"), "PeerName": p.Get("peer"), "TagFilter": p.Has("tag"), "ServiceTags": p["tag"],
		"MergeCentralConfig": p.Has("merge-central-config"), "Global": p.Has("global"), "Expanded": p.Has("expanded"),
		"Connect": strings.Contains(r.route, "/connect/"), "Ingress": strings.Contains(r.route, "/ingress/"),
		"TokenIDType": "accessor", "Operation": "list", "Check": pair,
		"Source": rpcArgs{"Datacenter": "dc1", "Node": p.Get("near"), "Ip": "127.0.0.1"},
		"Match":  rpcArgs{"Type": p.Get("by"), "Entries": []rpcArgs{{"Name": cmp.Or(name, p.Get("name"))}}}}
	if r.Arg != "" {
		args[r.Arg] = name
	}
	if key, value, has := strings.Cut(p.Get("node-meta"), ":"); has {
		args["NodeMetaFilters"] = rpcArgs{key: value}
	}
	switch {
	case p.Has("recurse"):
		return "KVS.List", "Entries", args
	case p.Has("keys"):
		args["Prefix"], args["Seperator"] = name, p.Get("separator") // as Consul spells it
		return "KVS.ListKeys", "Keys", args
	case p.Has("passing"):
		args["HealthFilterType"] = 2
	case r.route == "connect/intentions/exact":
		args["Exact"] = pair
	case r.route == "acl/token/self":
		args["TokenID"], args["TokenIDType"] = r.secret, "secret"
	case r.RPC == "ConfigEntry.Get":
		if args["Kind"], args["Name"], _ = strings.Cut(name, "/"); args["Name"] == "" {
			return "ConfigEntry.List", "Entries", args
		}
	}
	return r.RPC, r.Reply, args
}

// called makes a read at the server port. An RPC has no status: it fails with the text of the GET, or finds nothing.
func (f *callerFixture) called(r comparedRead, plain Response) (want, got responseParts) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	method, field, args := r.asRPC()
	raw, err := f.consul.call(ctx, method, args)
	want, got = responseParts{}, responseParts{}
	if err != nil {
		return responseParts{"error": plain.Body}, responseParts{"error": err.Error()}
	}
	var body any
	if plain.OK() {
		text := json.NewDecoder(strings.NewReader(plain.Body))
		text.UseNumber()
		require.NoError(f.w, text.Decode(&body), r.url)
	} else if plain.Status != http.StatusNotFound {
		want["error"] = plain.Body
	}
	reply := decodeReply(f.w, method, raw)
	if fields, _ := reply.(rpcArgs); fields["KnownLeader"] != nil {
		compareRPCMeta(plain, fields, want, got)
		inBody, _ := body.(rpcArgs)
		for _, name := range []string{"Index", "LastContact", "KnownLeader", "ResultsFilteredByACLs"} {
			if inBody[name] == nil {
				delete(fields, name)
			}
		}
	}
	if field == routecalls.OtherForm {
		return want, got
	}
	all, prefix := responseParts{}, strings.TrimSuffix("."+field, ".")
	want.addLeaves(prefix, body)
	all.addLeaves("", reply)
	for path, value := range all {
		if strings.HasPrefix(path+".", prefix+".") {
			got[path] = spelledLike(want[path], value)
		}
	}
	return want, got
}

// compareRPCMeta adds the metadata of a reply, if the GET has any.
func compareRPCMeta(plain Response, reply rpcArgs, want, got responseParts) {
	index, err := strconv.ParseUint(plain.Index(), 10, 64)
	if err != nil {
		return
	}
	// To Consul's agents, the index 1 stands for a failed read.
	want["index"], got["index"] = fmt.Sprint(max(index, 2)), fmt.Sprint(reply["Index"])
	for field, header := range map[string]string{"KnownLeader": "X-Consul-Knownleader",
		"ResultsFilteredByACLs": "X-Consul-Results-Filtered-By-Acls"} {
		want[field], got[field] = cmp.Or(plain.Header.Get(header), "false"), fmt.Sprint(reply[field] == true)
	}
}

// addLeaves adds each value in a tree under its path. It leaves out zero values, as either encoding may.
func (p responseParts) addLeaves(path string, tree any) {
	switch tree := tree.(type) {
	case map[string]any:
		for name, v := range tree {
			p.addLeaves(path+"."+name, v)
		}
	case []any:
		for i, v := range tree {
			p.addLeaves(fmt.Sprint(path, ".", i), v)
		}
	default:
		switch text := fmt.Sprint(tree); text {
		case "<nil>", "", "0", "false", "0s", "0001-01-01T00:00:00Z":
		default:
			p[path] = text
		}
	}
}

// spelledLike returns a value of an RPC as JSON has it, if the two are the same bytes, number, duration or time.
func spelledLike(inJSON, inRPC string) string {
	number, notNumber := strconv.ParseFloat(inJSON, 64)
	duration, notDuration := time.ParseDuration(inJSON)
	var moment time.Time
	switch {
	case inJSON == base64.StdEncoding.EncodeToString([]byte(inRPC)),
		notNumber == nil && fmt.Sprint(number) == inRPC,
		notDuration == nil && fmt.Sprint(int64(duration)) == inRPC:
		return inJSON
	case moment.UnmarshalBinary([]byte(inRPC)) == nil:
		if other, _ := time.Parse(time.RFC3339Nano, inJSON); other.Equal(moment) {
			return inJSON
		}
	}
	return inRPC
}
