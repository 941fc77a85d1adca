//go:build system

package agenttest

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/health"
)

func TestVerdictKnowsThePast(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{ACL: true})
		register := func(node, service, status string) {
			a.Put("/v1/catalog/register", fmt.Sprintf(`{"Node":%q,"Address":"10.9.0.1","Service":{"Service":%q},"Check":
				{"CheckID":%[2]q,"ServiceID":%[2]q,"Status":%[3]q,"Output":"HTTP GET http://a/: is %[3]s"}}`, node, service, status))
		}
		flap := func(service string, times int) {
			for range times {
				register("n1", service, "critical")
				register("n1", service, "passing")
			}
		}
		verdict := func(name string) *health.Service {
			return get[struct{ Service *health.Service }](a, verdicts+"/service/"+name).Service
		}
		for _, service := range []string{"web", "pay", "db"} {
			register("n1", service, "passing")
		}
		register("n2", "db", "passing")
		_, exit := a.CLI("doctor", "-token="+RootToken)
		flap("web", 2)
		require.Nil(w, verdict("web").Flapping, "two restarts")
		flap("web", 1)
		for _, service := range []string{"pay", "db"} {
			a.Put("/v1/catalog/deregister", `{"Node":"n1","ServiceID":"`+service+`"}`)
		}
		time.Sleep(2 * time.Minute)

		sum := get[health.Summary](a, verdicts)
		require.Equal(w, []*health.Service{verdict("web")}, sum.Flapping)
		require.Equal(w, []*health.Service{verdict("pay")}, sum.Lost)
		require.Contains(w, get[struct{ Services []*health.Service }](a, verdicts+"/services").Services, verdict("web"))
		out, code := a.CLI("doctor", "-token="+RootToken)
		require.Equal(w, exit, code, "notes change no exit code")
		require.Contains(w, out, `The service web is flapping: the check "web" on n1 has changed its status 6 times in 10 `+
			`minutes, last 2 minutes ago. When it fails, it says: "is critical".`)
		require.Contains(w, a.run("history", "-service=web"), "critical -> passing")
		lost := regexp.MustCompile(`pay lost its last instance 2 minutes ago: .* at index (\d+)`).FindStringSubmatch(out)
		require.NotNil(w, lost, out)
		require.Contains(w, a.run("history", "show", lost[1]), "To register pay again there")
		out, _ = a.CLI("doctor", "-token="+RootToken, "-skip-services")
		require.NotRegexp(w, "service-lost|service-flapping", out)

		const read = ` { policy = "read" } `
		for i, rules := range []string{`node_prefix ""` + read + `service "db"` + read, `node "n2"` + read + `service_prefix ""` + read} {
			a.Put("/v1/acl/policy", fmt.Sprintf(`{"Name":"p%d","Rules":%q}`, i, rules))
			token := a.create("/v1/acl/token", fmt.Sprintf(`{"Policies":[{"Name":"p%d"}]}`, i)).SecretID
			for _, path := range []string{"", "/services", "/service/web", "/service/pay"} {
				require.NotRegexp(w, "Flapping|Lost", a.as(token, "GET "+verdicts+path, "").Body, rules)
			}
		}

		time.Sleep(health.LossWindow)
		out, _ = a.CLI("doctor", "-token="+RootToken)
		require.NotRegexp(w, "service-lost|service-flapping", out)
		require.NotNil(w, verdict("pay").Lost, "its own page still knows")
		register("n2", "pay", "passing")
		require.Nil(w, verdict("pay").Lost)

		// A storm of other changes hides none that follows it.
		for _, status := range []string{"critical", "passing"} {
			checks := ""
			for i := range 600 {
				checks += fmt.Sprintf(`,{"CheckID":"c%d","Status":%q}`, i, status)
			}
			a.Put("/v1/catalog/register", `{"Node":"storm","Address":"10.9.0.2","Checks":[`+checks[1:]+`]}`)
		}
		flap("web", 3)
		require.Len(w, get[health.Summary](a, verdicts).Flapping, 1)
		a.Put("/v1/config", `{"Kind":"history","Enabled":false}`)
		require.Equal(w, &health.Service{Name: "web", Status: health.Passing, Total: 1, Healthy: 1}, verdict("web"))
	})
}
