package local

import (
	"bytes"
	"encoding/json"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func object(t *testing.T, text string) map[string]any {
	t.Helper()
	var m map[string]any
	require.NoError(t, json.Unmarshal([]byte(text), &m))
	return m
}

func TestDecodeService(t *testing.T) {
	t.Parallel()
	want := ServiceDefinition{
		ID: "web1", Name: "web", Tags: []string{"a", "b"}, Address: "10.0.0.1", Port: 80,
		TaggedAddresses: map[string]catalog.ServiceAddress{"lan": {Address: "1.2.3.4", Port: 81}},
		Meta:            map[string]string{"k": "v"}, Weights: &catalog.Weights{Passing: 5, Warning: 1},
		EnableTagOverride: true,
		SocketPath:        "/s", Locality: &catalog.Locality{Region: "r", Zone: "z"},
		Checks: []CheckDefinition{
			{TTL: 10 * time.Second, DeregisterCriticalServiceAfter: time.Minute},
			{ID: "h", Name: "n", HTTP: "http://x", Method: "PUT", Header: map[string][]string{"A": {"b"}},
				Interval: time.Second, Timeout: 2, TLSSkipVerify: true},
		},
	}
	for name, text := range map[string]string{
		"API": `{"ID":"web1","Name":"web","Tags":["a","b"],"Address":"10.0.0.1","Port":80,"TaggedAddresses":{"lan":{"Address":"1.2.3.4","Port":81}},
			"Meta":{"k":"v"},"Weights":{"Passing":5},"EnableTagOverride":true,"SocketPath":"/s","Locality":{"Region":"r","Zone":"z"},"Namespace":"","Proxy":null,"Connect":{"Native":false,"SidecarService":null},
			"Check":{"TTL":"10s","DeregisterCriticalServiceAfter":"1m","Shell":""},
			"Checks":[{"CheckID":"h","Name":"n","HTTP":"http://x","Method":"PUT","Header":{"A":["b"]},"Interval":"1s","Timeout":2,"TLSSkipVerify":true,"ScriptArgs":[]}]}`,
		"file": `{"id":"web1","name":"web","tags":["a","b"],"address":"10.0.0.1","port":80,"tagged_addresses":{"lan":{"address":"1.2.3.4","port":81}},
			"meta":{"k":"v"},"weights":{"passing":5},"enable_tag_override":true,"socket_path":"/s","locality":{"region":"r","zone":"z"},
			"check":{"ttl":"10s","deregister_critical_service_after":"1m"},
			"checks":[{"id":"h","name":"n","http":"http://x","method":"PUT","header":{"A":["b"]},"interval":"1s","timeout":"2ns","tls_skip_verify":true}]}`,
	} {
		decode := DecodeService
		if name == "file" {
			decode = func(m map[string]any) (ServiceDefinition, error) {
				return DecodeServiceInFile("service", m)
			}
		}
		got, err := decode(object(t, text))
		require.NoError(t, err, name)
		require.Equal(t, want, got, name)
	}
	// As an HCL parser gives it.
	got, err := DecodeService(map[string]any{"name": "web", "port": 80, "meta": []map[string]any{{"k": "v"}},
		"check": []map[string]any{{"ttl": "1s"}, {"tcp": "x:1"}}})
	require.NoError(t, err)
	require.Equal(t, ServiceDefinition{Name: "web", Port: 80, Meta: map[string]string{"k": "v"},
		Checks: []CheckDefinition{{TTL: time.Second}, {TCP: "x:1"}}}, got)
}

func TestDecodeSnakeCaseInRequests(t *testing.T) {
	t.Parallel()
	check, err := DecodeCheck(object(t, `{"name":"c","http":"http://x","disable_redirects":true}`))
	require.NoError(t, err)
	require.True(t, check.DisableRedirects)
	service, err := DecodeService(object(t, `{"name":"p","proxy":{"access_logs":{"Enabled":true}}}`))
	require.NoError(t, err)
	require.True(t, service.Proxy.Config().AccessLogs.Enabled)
}

// Null is an empty value at any depth.
func TestDecodeNull(t *testing.T) {
	t.Parallel()
	m := object(t, `{"Name":"web","Port":null,"Tags":[null,"a"],"Meta":{"v":null},"TaggedAddresses":{"lan":null},
		"Checks":[null,{"HTTP":"http://x","Header":{"A":null,"B":[null]},"Args":[null],"Interval":"1s"}],
		"Connect":{"SidecarService":{"Proxy":{"Upstreams":null,"Config":{"a":null}}}}}`)
	want := ServiceDefinition{Name: "web", Tags: []string{"", "a"}, Meta: map[string]string{"v": ""},
		TaggedAddresses: map[string]catalog.ServiceAddress{"lan": {}},
		Checks: []CheckDefinition{{HTTP: "http://x", Header: map[string][]string{"A": nil, "B": {""}}, Args: []string{""},
			Interval: time.Second}}}
	for _, decode := range []func(map[string]any) (ServiceDefinition, error){DecodeService,
		func(m map[string]any) (ServiceDefinition, error) { return DecodeServiceInFile("service", m) }} {
		got, err := decode(m)
		require.NoError(t, err)
		require.Equal(t, map[string]any{"a": nil}, got.Sidecar.Proxy.Config().Config)
		got.Sidecar = nil
		require.Equal(t, want, got)
	}
}

func TestDecodeProblems(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"Nmae":"web"}`:                              `unknown field "Nmae"`,
		`{"name":"a","Name":"b"}`:                     "name: it is also given as Name",
		`{"Checks":[{"TTL":"10s"},{"TTL":"10"}]}`:     `time: missing unit in duration "10"`,
		`{"Check":{"Tll":"1s"}}`:                      `unknown field "Tll"`,
		`{"Check":{"Args":["a"],"ScriptArgs":["b"]}}`: "Check.ScriptArgs: it is also given under its other name",
		`{"Check":{"ID":"a"}}`:                        `unknown field "ID"`,
		`{"Check":{"Token":"a"}}`:                     `unknown field "Token"`,
		`{"socket_path":"/s"}`:                        `unknown field "socket_path"`,
		`{"Ports":[{"Number":1}]}`:                    `unknown field "Number"`,
		`{"Namespace":"n"}`:                           `unknown field "Namespace"`,
		`{"Check":{"Partition":"p"}}`:                 `unknown field "Partition"`,
		`{"Weights":{"Pass":1}}`:                      `unknown field "Pass"`,
		`{"TaggedAddresses":{"lan":{"Host":"x"}}}`:    `unknown field "Host"`,
	} {
		_, err := DecodeService(object(t, text))
		require.ErrorContains(t, err, want)
	}
	// The words of the API, and those for files.
	for text, want := range map[string][2]string{
		`{"Name":1}`:   {"number into Go struct field .Alias.Name of type string", "Name: must be a string, not 1"},
		`{"Port":1.5}`: {"number into Go struct field .Alias.Port of type int", "Port: must be a whole number, not 1.5"},
		`{"Port":"80"}`: {"string into Go struct field .Alias.Port of type int",
			"Port: must be a whole number, not a string"},
		`{"Tags":"a"}`:      {"string into Go struct field .Alias.Tags of type []string", "Tags: must be a list of strings"},
		`{"Tags":[1]}`:      {"number into Go struct field .Alias.Tags of type string", "Tags: must be a string, not 1"},
		`{"Meta":{"a":{}}}`: {"object into Go struct field .Alias.Meta of type string", "Meta.a: must be a string"},
		`{"Meta":3}`:        {"number into Go struct field .Alias.Meta of type map[string]string", "Meta: must be an object"},
		`{"Check":{"TTL":true}}`: {"bool into Go struct field .Alias.TTL of type string",
			"Check.TTL: must be a duration"},
		`{"Checks":["x"]}`: {"array into Go struct field .Alias.Checks", "Checks: must be an object or a list"},
		`{"EnableTagOverride":"yes"}`: {"string into Go struct field .Alias.EnableTagOverride of type bool",
			"must be true or false"},
	} {
		_, err := DecodeService(object(t, text))
		require.ErrorContains(t, err, "json: cannot unmarshal "+want[0])
		_, err = DecodeServiceInFile("service", object(t, text))
		require.ErrorContains(t, err, want[1])
	}
	_, err := DecodeServiceInFile("service", object(t, `{"checks":[{"ttl":"10"},{"tll":"1s"}]}`))
	require.EqualError(t, err, "service.checks[0].ttl: time: missing unit in duration \"10\"\ninvalid config key service.checks[1].tll")
	check, err := DecodeCheckInFile("check", object(t,
		`{"id":"c","CheckID":"c","alias_node":"n","service_id":"web","notes":"x","status":"passing","output_max_size":5}`))
	require.NoError(t, err)
	require.Equal(t, CheckDefinition{ID: "c", AliasNode: "n", ServiceID: "web", Notes: "x", Status: "passing",
		OutputMaxSize: 5}, check)
}

// What is read from a file can be sent to an agent.
func TestBody(t *testing.T) {
	t.Parallel()
	def, err := DecodeServiceInFile("service", object(t,
		`{"name":"web","port":80,"tags":["a"],"meta":{"a_b":"c"},"weights":{"passing":2},
		"checks":[{"id":"x","ttl":"10s","success_before_passing":2},{"h2ping":"x:1","h2ping_use_tls":false,"interval":"1s"}],
		"connect":{"sidecar_service":{"port":7,"proxy":{"config":{"local_x":1},"upstreams":[{"destination_name":"db","local_bind_port":1}]}}}}`))
	require.NoError(t, err)
	body, err := def.Body()
	require.NoError(t, err)
	sent, err := DecodeService(body)
	require.NoError(t, err)
	require.Equal(t, def, sent)
}

// The greatest and smallest numbers are accepted, and those beyond them refused. In files a number is no duration.
func TestDecodeBounds(t *testing.T) {
	t.Parallel()
	for port, ok := range map[int]bool{math.MaxInt32: true, math.MaxInt32 + 1: false, math.MinInt32: true,
		math.MinInt32 - 1: false} {
		got, err := DecodeService(map[string]any{"port": port})
		require.Equal(t, ok, err == nil, port)
		require.Equal(t, ok, got.Port == port)
	}
	check := map[string]any{"ttl": 10}
	service := map[string]any{"check": check}
	_, err := DecodeService(service)
	require.NoError(t, err)
	_, err = DecodeServiceInFile("service", service)
	require.ErrorContains(t, err, "ttl")
	_, err = DecodeCheck(check)
	require.NoError(t, err)
	_, err = DecodeCheckInFile("check", check)
	require.ErrorContains(t, err, "ttl")
}

// FuzzDecode: any body is decoded or refused. What is valid can be registered.
func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"Name":"web","Port":80,"Check":{"TTL":"10s"},"Meta":{"a":"b"}}`))
	f.Add([]byte(`{"name":"web","checks":[{"http":"http://x","interval":"1s","header":{"a":["b"]}}],"tagged_addresses":{"lan":{"port":1}}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var m map[string]any
		d := json.NewDecoder(bytes.NewReader(body))
		d.UseNumber()
		if d.Decode(&m) != nil {
			return
		}
		_, _ = DecodeCheck(m)
		def, err := DecodeService(m)
		if err != nil {
			return
		}
		w := newWorld(t, testConfig(), 1)
		if w.local.AddService(0, def) == nil {
			w.local.Tick(0)
			w.serve()
			w.requireInSync()
		}
	})
}
