package entry

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// listed is a State with some entries.
type listed []Entry

func (l listed) Entry(kind, name string) Entry {
	for _, e := range l.All(kind) {
		if e.ID().Name == name {
			return e
		}
	}
	return nil
}

func (l listed) All(kind string) (all []Entry) {
	for _, e := range l {
		if e.ID().Kind == kind {
			all = append(all, e)
		}
	}
	return all
}

func (listed) Users(string) []string { return nil }

func finished(t *testing.T, kind, name, fields string) (Entry, error) {
	e, err := Read(kind, `{"Kind":"`+kind+`","Name":"`+name+`",`+fields+`}`)
	require.NoError(t, err)
	return e, Finish(e)
}

func accepted(t *testing.T, kind, name, fields string) Entry {
	e, err := finished(t, kind, name, fields)
	require.NoError(t, err)
	return e
}

func TestRefusedGatewaySettings(t *testing.T) {
	t.Parallel()
	listener := func(rest string) string { return `"Listeners":[{"Name":"l","Port":1,"Protocol":"grpc"` + rest + `}]` }
	rule := func(fields string) string { return `"Rules":[{` + fields + `}]` }
	for _, c := range [][3]string{
		{kindAPIGateway, listener(`,"MaxRequestHeadersKB":8193`), "at most 8192"},
		{kindAPIGateway, listener(`,"TLS":{"SDS":{"CertResource":"a"}}`), "ClusterName is required"},
		{kindAPIGateway, listener(`,"TLS":{"SDS":{"CertResource":"a"},"Certificates":[{"Name":"a"}]}`), "has both"},
		{kindAPIGateway, listener(`,"TLS":{"MaxVersion":"TLSv1_2"}`) + `,"TLS":{"TLSMinVersion":"TLSv1_3"}`, "less than"},
		{kindAPIGateway, listener("") + `,"Defaults":{"MaxConnections":-1}`, "cannot be negative"},
		{kindTCPRoute, `"Services":[{"Limits":{"PassiveHealthCheck":{"EnforcingConsecutiveGatewayFailure":101}}}]`,
			"percentage"},
		{kindTCPRoute, `"Services":[{"TLS":{"SDS":{"ClusterName":"a"}}}]`, "CertResource is required"},
		{kindHTTPRoute, rule(`"Services":[{"TLS":{"SDS":{"CertResource":"a"}}},{"TLS":{"SDS":{"CertResource":"b"}}}]`),
			"one certificate"},
		{kindHTTPRoute, rule(`"Services":[{"Filters":{"ExtAuthz":{"Enabled":true}}}]`), "Filters of the rule"},
		{kindHTTPRoute, rule(`"Matches":[{"Query":[{"Match":"present","Invert":true}]}]`), "only matches of headers"},
		{kindHTTPRoute, rule(`"Filters":{"ExtProc":[{"Mode":"off"}]}`), "disabled or override"},
		{kindHTTPRoute, rule(`"Filters":{"ExtProc":[{"Mode":"override"}]}`), "need each other"},
	} {
		_, err := finished(t, c[0], "a", c[1])
		require.ErrorContains(t, err, c[2], c[1])
	}
}

// Two routes cannot have different certificates for one host at one listener.
func TestCertificatesOfRoutes(t *testing.T) {
	t.Parallel()
	route := func(name, gateway, host, certificate string) Entry {
		return accepted(t, kindHTTPRoute, name, `"Parents":[{"Name":"`+gateway+`"}],"Hostnames":["`+host+
			`"],"Rules":[{"Services":[{"TLS":{"SDS":{"CertResource":"`+certificate+`"}}}]}]`)
	}
	write := func(e Entry) error { return Check(listed{route("old", "g", "a", "1"), e}, nil, e, false) }
	require.ErrorContains(t, write(route("new", "g", "A", "2")), `the route "old" has another TLS.SDS`)
	require.NoError(t, write(route("new", "g", "a", "1")))
	require.NoError(t, write(route("new", "g", "b", "2")))
	require.NoError(t, write(route("new", "h", "a", "2")))
}

// An agent of an earlier release opens no port that needs a field which it skips.
func TestGuardedListeners(t *testing.T) {
	t.Parallel()
	route := func(listener, rule string) Entry {
		return accepted(t, kindHTTPRoute, listener, `"Parents":[{"Name":"g","SectionName":"`+listener+`"}],"Rules":[{`+rule+`}]`)
	}
	const to = `"Services":[{"Name":"a"}]`
	s := listed{accepted(t, "service-defaults", "a", `"Protocol":"grpc"`),
		accepted(t, kindAPIGateway, "g", `"TLS":{"CipherSuites":[],"SDS":{}},"Listeners":[`+
			`{"Name":"limited","Port":1,"Protocol":"http2","MaxRequestHeadersKB":96},`+
			`{"Name":"sds","Port":2,"Protocol":"http","TLS":{"SDS":{"ClusterName":"a","CertResource":"b"}}},`+
			`{"Name":"beside","Port":2,"Protocol":"http"},{"Name":"inverted","Port":3,"Protocol":"http"},`+
			`{"Name":"serverless","Port":4,"Protocol":"http"}]`),
		route("limited", `"Services":[{"Name":"a","Limits":{"MaxConnections":1}}]`), route("beside", to),
		route("inverted", to+`,"Matches":[{"Headers":[{"Match":"present","Name":"a","Invert":true}]}]`),
		route("serverless", `"Services":[{"Name":"a","TLS":{"SDS":{"CertResource":"b"}}}]`)}
	all := listed(Bind(s, time.Time{}))
	routes := func(list []BoundListener) map[string]int {
		count := map[string]int{}
		for _, l := range list {
			count[l.Name] = len(l.Routes)
		}
		return count
	}
	bound := all.Entry(kindBound, "g").(*BoundAPIGateway)
	require.Equal(t, map[string]int{"limited": 1, "serverless": 0}, routes(bound.Listeners))
	require.Equal(t, map[string]int{"sds": 0, "beside": 1, "inverted": 1}, routes(bound.Guarded))
	status, err := json.Marshal(all.Entry(kindHTTPRoute, "serverless").(*HTTPRoute).Status)
	require.NoError(t, err)
	require.Contains(t, string(status), "needs a ClusterName")

	require.True(t, Recent(s.Entry(kindHTTPRoute, "limited")))
	require.False(t, Recent(s.Entry(kindHTTPRoute, "beside")))
	require.False(t, Recent(accepted(t, kindAPIGateway, "g", `"TLS":{"CipherSuites":[],"SDS":{}},"Listeners":[`+
		`{"Name":"l","Port":1,"Protocol":"http"}]`)), "clients write such empty values")
}

func TestAnySettingOfTLSEncrypts(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		`{"Listeners":[{}]}`: false,
		`{"Listeners":[{"TLS":{"MinVersion":"TLSv1_3"}}]}`:     true,
		`{"Listeners":[{"TLS":{"MaxVersion":"TLSv1_2"}}]}`:     true,
		`{"Listeners":[{"TLS":{"CipherSuites":["any"]}}]}`:     true,
		`{"Listeners":[{}],"TLS":{"TLSMinVersion":"TLSv1_3"}}`: true,
		`{"Listeners":[{}],"TLS":{"CipherSuites":["any"]}}`:    true,
		`{"Listeners":[{},{"TLS":{"MinVersion":"TLSv1_3"}}]}`:  false,
	} {
		var g APIGateway
		require.NoError(t, json.Unmarshal([]byte(text), &g))
		_, encrypts := g.TLSOf(&g.Listeners[0])
		require.Equal(t, want, encrypts, text)
	}
}

func TestConsulGetsTheListenersThatItHeeds(t *testing.T) {
	t.Parallel()
	const listener = `"Listeners":[{"Name":"l","Port":1,"Protocol":"http"%s}]`
	const sds = `"TLS":{"SDS":{"ClusterName":"a","CertResource":"b"}}`
	for _, c := range []struct{ gateway, listener, rule, first string }{
		{first: "unknown"},
		{gateway: `"TLS":{"TLSMinVersion":"TLSv1_2"},`, first: "2.0.0dev:abc"},
		{listener: "," + sds, first: "2.0.0dev:abc"},
		{listener: "," + sds, rule: `"Matches":[{"Headers":[{"Match":"present","Name":"a","Invert":true}]}],`, first: "2.1.0"},
		{listener: "," + sds, rule: `"Filters":{"ExtAuthz":{"Enabled":true}},`},
	} {
		s := listed{accepted(t, "service-defaults", "a", `"Protocol":"http"`),
			accepted(t, kindAPIGateway, "g", c.gateway+fmt.Sprintf(listener, c.listener)),
			accepted(t, kindHTTPRoute, "r", `"Parents":[{"Name":"g"}],"Rules":[{`+c.rule+`"Services":[{"Name":"a"}]}]`)}
		bound, serves := listed(Bind(s, time.Time{})).Entry(kindBound, "g").(*BoundAPIGateway), false
		for _, version := range []string{"unknown", "1.9.0", "1.22.7", "2.0.0dev:abc", "2.1.0", "10.0.0"} {
			serves = serves || version == c.first
			served, closed := bound.ForConsul(version)
			require.Equal(t, serves, len(served) == 1, "%s: %v", version, c)
			require.Equal(t, serves, len(closed) == 0, "%s: %v", version, c)
		}
	}
}

func TestAListenerInheritsTheSDSCluster(t *testing.T) {
	t.Parallel()
	g := accepted(t, kindAPIGateway, "g", `"TLS":{"SDS":{"ClusterName":"sds"}},"Listeners":[`+
		`{"Name":"own","Port":1,"Protocol":"http","TLS":{"SDS":{"CertResource":"a"}}},`+
		`{"Name":"plain","Port":2,"Protocol":"http"}]`).(*APIGateway)
	own, encrypts := g.TLSOf(&g.Listeners[0])
	require.True(t, encrypts)
	require.Equal(t, &SDS{ClusterName: "sds", CertResource: "a"}, own.SDS)
	require.Equal(t, &SDS{ClusterName: "sds", CertResource: "b"}, g.SDSOf(&g.Listeners[0], &SDS{CertResource: "b"}))
	_, encrypts = g.TLSOf(&g.Listeners[1])
	require.False(t, encrypts)
	g.TLS.SDS = nil
	require.ErrorContains(t, Finish(g), "ClusterName is required")
}

func TestOnlyASingleServiceIsServedWithoutAWeight(t *testing.T) {
	t.Parallel()
	r := accepted(t, kindHTTPRoute, "r", `"Rules":[{"Services":[{"Name":"a"}]},{"Services":[{"Name":"a"},{"Name":"b"}]}]`)
	var weights []int
	for _, rule := range r.(*HTTPRoute).Rules {
		for _, s := range rule.Services {
			weights = append(weights, s.Weight)
		}
	}
	require.Equal(t, []int{1, 0, 0}, weights)
}
