package rpc_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"concord/agent/daemon/consulagents/pb"
	"concord/agent/daemon/consulagents/rpc"
	"concord/agent/daemon/consulagents/rpc/codec"
	"concord/agent/daemon/consulagents/subscribe"
	"concord/agent/test/testcluster"
)

// permissionCase is a call, and the row of the documents that names its permissions.
type permissionCase struct {
	method string
	row    string // a route of docs/api.md; empty: the method has a row in DESIGN.md
	only   string // the permissions of the row that this call needs; empty: all
	args   any    // obj is added to the usual arguments; pb.Fields is for gRPC
	shows  string // a regular expression for what only a permitted caller gets; empty: others get an error
	fails  string // the error of a permitted call
}

// documented has the permissions in the last column of each row, by its first column.
func documented(t *testing.T) map[string][]string {
	all := map[string][]string{}
	for _, page := range []string{"../../../../docs/api.md", "../DESIGN.md"} {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		for _, row := range regexp.MustCompile("(?m)^\\| `([^`]+)` (?:.*)\\|([^|\n]*)\\|$").FindAllSubmatch(text, -1) {
			all[string(row[1])] = regexp.MustCompile(`\w+:\w+`).FindAllString(string(row[2]), -1)
		}
	}
	return all
}

// rulesFor grants exactly some permissions, for names with a prefix.
func rulesFor(permissions []string, prefix string) string {
	levels, rules := map[string]string{}, ""
	for _, p := range permissions {
		kind, level, _ := strings.Cut(p, ":")
		levels[kind] = level
	}
	for _, kind := range slices.Sorted(maps.Keys(levels)) {
		switch kind {
		case "acl", "keyring", "mesh", "operator", "peering":
			rules += fmt.Sprintf("%s = %q\n", kind, levels[kind])
		case "key", "node", "session", "query", "event":
			rules += fmt.Sprintf("%s_prefix %q { policy = %q }\n", kind, prefix, levels[kind])
		}
	}
	if levels["service"]+levels["intentions"] != "" { // a rule for services lets its holder read intentions, too
		rules += fmt.Sprintf("service_prefix %q { policy = %q, intentions = %q }\n", prefix,
			cmp.Or(levels["service"], "deny"), cmp.Or(levels["intentions"], "deny"))
	}
	return rules
}

// weaker are the rules with one permission less: it is gone, or lowered to read, or for other names.
func weaker(permissions []string) (all []string) {
	for i, p := range permissions {
		rest := slices.Delete(slices.Clone(permissions), i, i+1)
		all = append(all, rulesFor(rest, "hush"))
		if kind, is := strings.CutSuffix(p, ":write"); is {
			all = append(all, rulesFor(append(rest, kind+":read"), "hush"))
		}
	}
	if other := rulesFor(permissions, "other"); other != rulesFor(permissions, "hush") {
		all = append(all, other)
	}
	return all
}

// anyService are the methods for which the name in a rule does not count.
var anyService = []string{"Internal.PeeredUpstreams", "TrustBundleRead"}

// Each method works with exactly the documented permissions, and not with one less.
func TestDocumentedPermissions(t *testing.T) {
	t.Parallel()
	c := newCaller(t)
	rows, cases, calls := documented(t), permissionCases(c.site, c.is), 0
	for _, one := range cases {
		needs, there := rows[cmp.Or(one.row, one.method)]
		require.True(t, there, "%s: the documents have no row %q", one.method, one.row)
		if one.only != "" {
			assert.Subset(t, needs, strings.Fields(one.only), one.method)
			needs = strings.Fields(one.only)
		}
		for _, rules := range weaker(needs) {
			if strings.Contains(rules, "other") && slices.Contains(anyService, one.method) {
				continue
			}
			calls++
			reply, err := c.call(one, rules)
			if err != nil || one.shows == "" {
				assert.Regexp(t, "Permission denied", err, "%s with less: %s", one.method, rules)
			} else {
				assert.NotRegexp(t, one.shows, reply, "%s with less: %s", one.method, rules)
			}
		}
		calls++
		if reply, err := c.call(one, rulesFor(needs, "hush")); one.fails != "" {
			assert.ErrorContains(t, err, one.fails, "%s with %s", one.method, needs)
		} else if assert.NoError(t, err, "%s with %s", one.method, needs) {
			assert.Regexp(t, one.shows, reply, "%s with %s", one.method, needs)
		}
	}
	served := slices.AppendSeq(slices.Concat(rpc.Methods(), rpc.GuestMethods()), maps.Keys(c.grpcPaths))
	served = append(served, "Snapshot")
	for _, method := range served {
		assert.True(t, slices.ContainsFunc(cases, func(one permissionCase) bool { return one.method == method }),
			"%s needs a line in permissionCases", method)
	}
	t.Logf("%d methods, %d cases, %d calls", len(served), len(cases), calls)
}

// caller calls methods as Consul's agents do, with a token for given rules.
type caller struct {
	*site
	is        ids
	line      *line
	grpc      *grpc.ClientConn
	grpcPaths map[string]string
	tokens    map[string]string // by their rules
}

func newCaller(t *testing.T) *caller {
	a := newAuthority(t)
	cert, key := a.files("server.dc1.consul")
	s := newSite(t, withACLs, fmt.Sprintf(`encrypt = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
		ca_file = %q, cert_file = %q, key_file = %q, auto_encrypt { allow_tls = true }
		consul { coordinate { update_period = "10ms" } }`, a.file, cert, key))
	c := &caller{site: s, is: furnish(s), line: s.line(), tokens: map[string]string{}, grpcPaths: grpcPaths()}
	var err error
	c.grpc, err = grpc.NewClient("passthrough:///server", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{})),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return s.dial(8), nil }))
	require.NoError(t, err)
	t.Cleanup(func() { c.grpc.Close() })
	return c
}

// grpcPaths are those of all methods of gRPC, by their names.
func grpcPaths() map[string]string {
	all := map[string]string{}
	for _, p := range subscribe.Paths() {
		all[path.Base(p)] = p
	}
	return all
}

func (c *caller) token(rules string) string {
	if c.tokens[rules] == "" {
		id := c.made("PUT /v1/acl/policy", fmt.Sprintf(`{"Name": "p%d", "Rules": %q}`, len(c.tokens), rules), "ID")
		c.tokens[rules] = c.made("PUT /v1/acl/token", fmt.Sprintf(`{"Policies": [{"ID": %q}]}`, id), "SecretID")
	}
	return c.tokens[rules]
}

func (c *caller) call(one permissionCase, rules string) (string, error) {
	token := c.token(rules)
	if path := c.grpcPaths[one.method]; path != "" {
		request, _ := one.args.(pb.Fields)
		return c.callGRPC(path, request, token)
	}
	args := maps.Clone(lookupArgs)
	own, _ := one.args.(obj)
	maps.Copy(args, usualArgs(c.is)[one.method])
	maps.Copy(args, own)
	args["Datacenter"], args["Token"] = "dc1", token
	var sent any = args
	l := c.line
	switch {
	case one.method == "Snapshot":
		return "", c.snapshot(args)
	case one.method == "ACL.Login":
		args["Token"] = ""
	case args["Entry"] != nil:
		sent = codec.Packed{args["Kind"], args}
	case slices.Contains(rpc.GuestMethods(), one.method):
		l = secured(c.dial(7), &tls.Config{})
	}
	if packed, is := one.args.([]byte); is {
		sent = packed
	}
	_ = l.SetDeadline(time.Now().Add(testcluster.Patience))
	reply, err := l.call(one.method, sent)
	return fmt.Sprint(reply), err
}

// callGRPC returns the first message.
func (c *caller) callGRPC(path string, request pb.Fields, token string) (string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), testcluster.Patience)
	defer cancel()
	ctx = metadata.AppendToOutgoingContext(ctx, "x-consul-token", token)
	stream, err := c.grpc.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, path)
	require.NoError(c.t, err)
	if strings.HasSuffix(path, "/Subscribe") {
		request = slices.Clone(request).WithText(3, token)
	}
	require.NoError(c.t, stream.SendMsg(request))
	var reply pb.Fields
	err = stream.RecvMsg(&reply)
	return string(reply), err
}

// snapshot saves a snapshot, or restores one that is empty.
func (c *caller) snapshot(args obj) error {
	l := newLine(c.dial(5))
	request, err := codec.Marshal(args)
	require.NoError(c.t, err)
	_, err = l.Write(request)
	require.NoError(c.t, err)
	require.NoError(c.t, l.Conn.(*net.TCPConn).CloseWrite())
	var reply struct{ Error string }
	require.NoError(c.t, l.in.Decode(&reply))
	if reply.Error != "" {
		return errors.New(reply.Error)
	}
	return nil
}

// rawCodec passes messages of gRPC through.
type rawCodec struct{}

func (rawCodec) Name() string                  { return "proto" }
func (rawCodec) Marshal(v any) ([]byte, error) { return v.(pb.Fields), nil }
func (rawCodec) Unmarshal(p []byte, v any) error {
	*v.(*pb.Fields) = slices.Clone(p)
	return nil
}
