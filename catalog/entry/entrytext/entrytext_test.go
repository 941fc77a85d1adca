package entrytext

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
	"concord/internal/test/cost"
)

// read is JSON with all that the servers do before they keep an entry.
func read(read func(string) (entry.Entry, error), text string) (string, error) {
	e, err := read(text)
	if err == nil {
		err = entry.Finish(e)
	}
	if err != nil {
		return "", err
	}
	return entry.Text(e)
}

func fromJSON(text string) (entry.Entry, error) { return JSON([]byte(text)) }

const web = `"Kind":"service-defaults","Name":"web"`

func TestSpellings(t *testing.T) {
	t.Parallel()
	want, err := read(fromJSON, `{`+web+`,"UpstreamConfig":{"Overrides":[{"Name":"db","ConnectTimeoutMs":5}]},`+
		`"Expose":{"Paths":[{"Path":"/"}]},"Meta":{"k":"5"}}`)
	require.NoError(t, err)
	for _, text := range []string{
		`{"kind":"service-defaults","name":"web","upstream_config":{"overrides":[{"name":"db","connect_timeout_ms":"5"}]},` +
			`"expose":{"paths":{"path":"/"}},"meta":{"k":5}}`,
		`{"Kind":"service-defaults","kind":"other","Name":"web","upstreamConfig":{"overrides":{"Name":"db",` +
			`"connectTimeoutMs":5}},"Expose":[{"paths":[{"path":"/"}]}],"Meta":{"k":"5"},"Hash":9,"ModifyIndex":7}`,
	} {
		got, err := read(fromJSON, text)
		require.NoError(t, err, text)
		require.JSONEq(t, want, got)
	}
	got, err := read(HCL, `kind = "service-defaults"  name = "web"
upstream_config { overrides = [ { name = "db" connect_timeout_ms = 5 } ] }
expose { paths = [ { path = "/" } ] }
meta { k = "5" }`)
	require.NoError(t, err)
	require.JSONEq(t, want, got)
}

// Newer clients send all fields that they know. Those that say nothing may be unknown here.
func TestEmptyUnknownFields(t *testing.T) {
	t.Parallel()
	want, err := read(fromJSON, `{`+web+`,"Expose":{"Paths":[{"Path":"/"}]}}`)
	require.NoError(t, err)
	got, err := read(fromJSON, `{`+web+`,"New":{"Enabled":false,"List":[]},"Expose":{"Paths":[{"Path":"/","Newer":null}]}}`)
	require.NoError(t, err)
	require.JSONEq(t, want, got)
	_, err = read(fromJSON, `{`+web+`,"Expose":{"Paths":[{"Path":"/","Newer":[1]}]}}`)
	require.ErrorContains(t, err, `invalid config key "Expose.Paths[0].Newer"`)
}

func TestNamespaceOfAnExportedService(t *testing.T) {
	t.Parallel()
	exporting := func(namespace string) string {
		return `{"Kind":"exported-services","Name":"default","Services":[{"Name":"db",` + namespace +
			`"Consumers":[{"Peer":"other"}]}]}`
	}
	want, err := read(fromJSON, exporting(""))
	require.NoError(t, err)
	got, err := read(fromJSON, exporting(`"Namespace":"default",`))
	require.NoError(t, err)
	require.JSONEq(t, want, got)
	got, err = read(fromJSON, exporting(`"Namespace":"*",`))
	require.NoError(t, err)
	require.JSONEq(t, want, got)
	for _, text := range []string{
		`kind = "exported-services"  name = "default"
		services = [{ name = "db", namespace = "default", consumers = [{ peer = "other" }] }]`,
		`Kind = "exported-services"  Name = "default"
		Services { Name = "db"  Namespace = "default"  Consumers { Peer = "other" } }`,
	} {
		got, err = read(HCL, text)
		require.NoError(t, err)
		require.JSONEq(t, want, got)
	}
	_, err = read(fromJSON, exporting(`"Namespace":"shop",`))
	require.ErrorContains(t, err, "namespaces are a consul enterprise feature")
}

// Values of any type come through as they are, also the blocks of HCL.
func TestFreeValues(t *testing.T) {
	t.Parallel()
	got, err := read(HCL, `Kind = "proxy-defaults"
Config { protocol = "http" inner { a_b = [1, "x"] } }`)
	require.NoError(t, err)
	require.Contains(t, got, `"Config":{"inner":{"a_b":[1,"x"]},"protocol":"http"}`)
}

// The weight of a service in an http-route is 1, unless the operator writes another one.
func TestWeights(t *testing.T) {
	t.Parallel()
	for services, want := range map[string]string{
		`{"Name":"a"},{"Name":"b","Weight":0},{"Name":"c","weight":3}`: "1 0 3",
		`{"Name":"a","weight":null},{"Name":"b","Weight":"2"}`:         "1 2",
		`{"Name":"a","Weight":0},{"Name":"b","Weight":0}`:              "0 0",
		`{"Name":"a","Weight":-1},{"Name":"b","Weight":2}`:             "1 2",
	} {
		for range 2 { // what a server keeps means the same
			text, err := read(fromJSON, `{"Kind":"http-route","Name":"r","Rules":[{"Services":[`+services+`]}]}`)
			require.NoError(t, err)
			e, err := entry.Read("http-route", text)
			require.NoError(t, err)
			var got []string
			for _, s := range e.(*entry.HTTPRoute).Rules[0].Services {
				got = append(got, strconv.Itoa(s.Weight))
			}
			require.Equal(t, want, strings.Join(got, " "))
			_, services, _ = strings.Cut(text, `"Services":[`)
			services, _, _ = strings.Cut(services, `]}]`)
		}
	}
}

// A file with JSON means the same as a request with it.
func TestJSONInFiles(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`{"Kind":"service-router","Name":"a","Routes":[{"Match":{"HTTP":{"PathPrefix":"/admin"}},` +
			`"Destination":{"Service":"b"}},{"Destination":{"Service":"c"}}]}`,
		`{"Kind":"http-route","Name":"a","Rules":[{"Matches":[{"Path":{"Match":"exact","Value":"/"},"Method":"GET"}],` +
			`"Services":[{"Name":"b","Weight":2}]}]}`,
		`{"Kind":"service-defaults","Name":"a","Hash":14002752956227971000,"EnvoyExtensions":[{"Name":"builtin/lua",` +
			`"Arguments":{"Script":",]\",}","List":[{"a":1,"b":2}]}}]}`,
	} {
		want, err := read(fromJSON, text)
		require.NoError(t, err)
		got, err := read(HCL, "\n "+strings.TrimSuffix(text, "}")+",\n}")
		require.NoError(t, err)
		require.JSONEq(t, want, got)
	}
	for text, want := range map[string]string{"{\n\"Kind\":,}": "looking for beginning of value (line 2)",
		`{"Kind":"mesh"}{"Kind":"mesh"}`: "invalid character '{' after top-level value"} {
		_, err := HCL(text)
		require.ErrorContains(t, err, want)
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	const failures = `"UpstreamConfig":{"Defaults":{"PassiveHealthCheck":{"MaxFailures":`
	for text, want := range map[string]string{
		`[{}]`:          "'' expected a map, got 'slice'",
		`null`:          "Payload does not contain a kind/Kind key at the top level",
		`{"Kind":7}`:    "Kind value in payload is not a string",
		`{"Kind":"zz"}`: "invalid config entry kind: zz",
		`{`:             "unexpected EOF",

		`{` + web + `,"Colour":1}`:                  `invalid config key "Colour"`,
		`{` + web + `,"Expose":{"Colour":1}}`:       `invalid config key "Expose.Colour"`,
		`{` + web + `,"Namespace":"a"}`:             "namespaces are a consul enterprise feature",
		`{` + web + `,"MaxInboundConnections":"x"}`: "cannot parse 'MaxInboundConnections' as int",

		`{` + web + `,"MaxInboundConnections":1e30}`:  "the number 1e+30 is out of range",
		`{` + web + `,` + failures + `-1}}}}`:         "-1 is out of range",
		`{` + web + `,` + failures + `5000000000}}}}`: "5e+09 is out of range",
	} {
		_, err := read(fromJSON, text)
		require.ErrorContains(t, err, want, text)
	}
}

// Strangers write entries. Whatever was read can be kept: its text is read in the same way.
func FuzzEntries(f *testing.F) {
	for _, k := range entry.Kinds {
		f.Add(`{"Kind":"` + k.Name + `","Name":"a"}`)
	}
	f.Add(`{"Kind":"service-splitter","Name":"a","Splits":[{"Weight":1e2}]}`)
	f.Add(`{"Kind":"service-resolver","Name":"a","Subsets":{"v":{"Filter":"a == b"}},"Failover":{"*":{"Targets":[{}]}}}`)
	f.Add(`{"Kind":"service-intentions","Name":"a","Sources":[{"Name":"b","Permissions":[null]},null]}`)
	f.Add(`{"Kind":"service-router","Name":"a","Routes":[{"Match":{"HTTP":{"Methods":["get"]}}}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		cost.Below(t, func() {
			kept, err := read(fromJSON, text)
			if err != nil {
				return
			}
			e, err := JSON([]byte(text))
			require.NoError(t, err)
			again, err := entry.Read(e.ID().Kind, kept)
			require.NoError(t, err, kept)
			require.NoError(t, entry.Finish(again), kept)
			twice, err := entry.Text(again)
			require.NoError(t, err)
			require.Equal(t, kept, twice)
		})
	})
}
