package command

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/client"
	"concord/agent/cli/clitest"
)

func TestEventVerb(t *testing.T) {
	t.Parallel()
	a := &agent{answers: map[string]string{"PUT /v1/event/fire/deploy": `{"ID":"640509ed-6366-6b0e-57af-313422e55e6f","Name":"deploy"}`,
		"PUT /v1/event/fire/big": "500!user event exceeds configured limit of 512 bytes"}}
	code, out, errs := run(t, a, "", "event", "-name=deploy", "-node=^n", "-service=web", "-tag=v1", "payload")
	require.Equal(t, 0, code, errs)
	require.Equal(t, "Event ID: 640509ed-6366-6b0e-57af-313422e55e6f\n", out)
	require.Equal(t, "PUT /v1/event/fire/deploy?node=%5En&service=web&tag=v1 payload", a.asked[len(a.asked)-1])
	for _, c := range [][]string{{"Event name must be specified", "event"}, {"Too many command line arguments", "event", "-name=a", "b", "c"},
		{"Cannot provide tag filter without service filter.", "event", "-name=a", "-tag=v1"}, {"limit of 512 bytes", "event", "-name=big"}} {
		code, _, errs := run(t, a, "", c[1:]...)
		require.Equal(t, 1, code)
		require.Contains(t, errs, c[0])
	}
}

const listedEvents = `[{"ID":"640509ed-6366-6b0e-57af-313422e55e6f","Name":"deploy","Payload":"YWJj","NodeFilter":"","ServiceFilter":"","TagFilter":"","Version":1,"LTime":2}]`

// oneCheck has the fields that the API left out.
const oneCheck = `[{"Node":"","CheckID":"a","Name":"","Status":"","Notes":"","Output":"","ServiceID":"",
	"ServiceName":"","ServiceTags":null,"Type":"","ExposedPort":0,"Definition":{"HTTP":"","Header":null,"Method":"","Body":"","TLSServerName":"",
	"TLSSkipVerify":false,"TCP":"","TCPUseTLS":false,"UDP":"","GRPC":"","OSService":"","GRPCUseTLS":false,"Interval":"0s",
	"Timeout":"0s","DeregisterCriticalServiceAfter":"0s"},"CreateIndex":0,"ModifyIndex":0}]`

func TestWatchOnce(t *testing.T) {
	t.Parallel()
	a := &agent{answers: map[string]string{
		"GET /v1/agent/self": "{}", "GET /v1/kv/a": `[{"LockIndex":0,"Key":"a","Flags":3,"Value":"aGk=","CreateIndex":5,"ModifyIndex":7}]`,
		"GET /v1/kv/dir": `[{"Key":"dir/x"}]`, "GET /v1/catalog/services": `{"web":[]}`, "GET /v1/catalog/nodes": `[]`, "GET /v1/health/service/web": `[]`,
		"GET /v1/health/state/any": `[{"CheckID":"a"}]`, "GET /v1/health/state/critical": `[]`,
		"GET /v1/health/checks/web": `[]`, "GET /v1/event/list": listedEvents,
	}}
	for args, want := range map[string][2]string{
		"-type=key -key=a": {"/v1/kv/a",
			`{"Key":"a","CreateIndex":5,"ModifyIndex":7,"LockIndex":0,"Flags":3,"Value":"aGk=","Session":""}`},
		"-type=key -key=none": {"/v1/kv/none", "null"},
		"-type=keyprefix -prefix=dir": {"/v1/kv/dir?recurse=",
			`[{"Key":"dir/x","CreateIndex":0,"ModifyIndex":0,"LockIndex":0,"Flags":0,"Value":null,"Session":""}]`},
		"-type=services": {"/v1/catalog/services", `{"web":[]}`},
		"-type=nodes":    {"/v1/catalog/nodes", "[]"},
		"-type=service -service=web -tag=a -tag=b":     {"/v1/health/service/web?tag=a&tag=b", "[]"},
		"-type=service -service=web -passingonly=true": {"/v1/health/service/web?passing=1", "[]"},
		"-type=checks":                                    {"/v1/health/state/any", oneCheck},
		"-type=checks -state=critical":                    {"/v1/health/state/critical", "[]"},
		"-type=checks -service=web":                       {"/v1/health/checks/web", "[]"},
		"-type=event -name=deploy":                        {"/v1/event/list?name=deploy", listedEvents},
		"-type=nodes -http-addr=127.0.0.1:1":              {"", ""},
		"-type=services -datacenter=dc2 -stale":           {"/v1/catalog/services?dc=dc2&stale=", `{"web":[]}`},
		"-type=service -service=web -passingonly=perhaps": {"", ""},
	} {
		a.asked = nil
		code, out, errs := run(t, a, "", append([]string{"watch"}, strings.Fields(args)...)...)
		if want[0] == "" {
			require.Equal(t, 1, code)
			require.NotEmpty(t, errs)
			continue
		}
		require.Equal(t, 0, code, errs)
		require.Equal(t, "GET "+want[0], a.asked[len(a.asked)-1])
		require.JSONEq(t, want[1], out, args)
	}
}

func TestWatchUsage(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"": "Watch type must be specified", "-type=zz": "Unsupported watch type: zz", "-type=key": "Must specify a single key to watch",
		"-type=keyprefix": "Must specify a single prefix to watch", "-type=service": "Must specify a single service to watch",
		"-type=checks -service=a -state=b": "Cannot specify service and state",
	} {
		code, _, errs := run(t, &agent{}, "", append([]string{"watch"}, strings.Fields(args)...)...)
		require.Equal(t, 1, code)
		require.Contains(t, errs, want)
	}
}

func TestExecUsage(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"": "Must specify a command to execute", "-": "Must specify a script on standard input", "-wait=0s true": "-wait must be positive",
		"-tag=x true": "Cannot provide tag filter without service filter.", "true": "Failed to create session: ",
	} {
		a := &agent{}
		code, _, errs := run(t, a, "", append([]string{"exec"}, strings.Fields(args)...)...)
		require.Equal(t, 1, code)
		require.Contains(t, errs, want)
		require.LessOrEqual(t, len(a.asked), 2, "no event is fired for a job that is not there")
	}
}

// The job is deleted in the end, even if its event cannot be fired.
func TestExecCleansUp(t *testing.T) {
	t.Parallel()
	a := &jobAgent{agent: agent{answers: map[string]string{}}}
	const id = `11111111-2222-4333-8444-555555555555`
	server := httptest.NewServer(a)
	defer server.Close()
	c := Commands(new(clitest.UI))["exec"]
	require.Equal(t, 1, c.Run([]string{"-http-addr", server.URL, "-wait-repl=0s", "true"}))
	require.Equal(t, []string{
		`PUT /v1/session/create {"Behavior":"delete","Name":"Remote Exec","TTL":"15s"}`,
		`PUT /v1/kv/_rexec/` + id + `/job?acquire=` + id + ` {"Command":"true","Args":null,"Wait":2000000000}`,
		`PUT /v1/event/fire/_rexec {"Prefix":"_rexec","Session":"` + id + `"}`,
		`DELETE /v1/kv/_rexec/` + id + `?recurse=`,
		`PUT /v1/session/destroy/` + id,
	}, a.asked[1:])
}

// jobAgent takes every key and refuses every event.
type jobAgent struct{ agent }

func (a *jobAgent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.answers[r.Method+" "+r.URL.Path] = "true"
	a.answers["PUT /v1/session/create"] = `{"ID":"11111111-2222-4333-8444-555555555555"}`
	if strings.HasPrefix(r.URL.Path, "/v1/event") {
		a.answers[r.Method+" "+r.URL.Path] = "500!no"
	}
	a.agent.ServeHTTP(w, r)
}

func connect(t *testing.T, addr string) *client.Client {
	api, err := client.New(client.Options{Addr: addr})
	require.NoError(t, err)
	return api
}
