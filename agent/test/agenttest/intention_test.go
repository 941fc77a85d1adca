package agenttest

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIntentionByOneName(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		a.run("intention", "create", "web", "db")
		for _, verb := range []string{"get", "delete"} {
			require.Contains(w, a.refuses("intention", verb, "web"), "two services as in 'intention "+verb+" SOURCE DEST")
			a.run("intention", verb, "web", "db")
		}
	})
}

const withPeers = `{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Action":"deny"},
	{"Name":"web","Peer":"east","Action":"allow"},{"Name":"job","Peer":"east","Action":"allow"}]}`

func TestNoWriteOfAnIntentionDropsAQualifier(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		const all, refusal = "/v1/connect/intentions", "(?i)peer|enterprise|partition|sameness|invalid query parameter"
		a.run("intention", "create", "-deny", "web", "db")
		before, id := a.Get(all), get[[]struct{ ID string }](a, all)[0].ID
		refused := func(method, path, body string) {
			r := a.Try(method, path, body)
			require.GreaterOrEqual(w, r.Status, 400, "%s %s %s", method, path, body)
			require.Regexp(w, refusal, r.Body)
		}
		for _, q := range strings.Fields("peer:east/ peer:east/default/ peer:/ team/ part/default/ a/default/default/") {
			for _, pair := range [][2]string{{q + "web", "db"}, {q + "*", "db"}, {"web", q + "db"}} {
				from, to := pair[0], pair[1]
				file := w.fileWith(`{"SourceName":"` + from + `","DestinationName":"` + to + `","Action":"allow"}`)
				for _, args := range [][]string{{"intention", "create", from, to}, {"intention", "delete", from, to},
					{"intention", "create", "-replace", from, to}, {"intention", "create", "-replace", "-file", file},
					{"connect", "expose", "-port=1", "-ingress-gateway", from, "-service", to}} {
					require.Regexp(w, refusal, a.refuses(args...))
				}
				refused("PUT", all+"/exact?source="+from+"&destination="+to, `{"Action":"allow"}`)
				refused("DELETE", all+"/exact?source="+from+"&destination="+to, "")
			}
		}
		for _, field := range strings.Fields(`SourcePeer SourceNS SourcePartition SourceSamenessGroup DestinationNS
			DestinationPartition`) {
			body := `{"SourceName":"job","DestinationName":"db","Action":"allow","` + field + `":"east"}`
			refused("POST", all, body)
			refused("PUT", all+"/"+id, body)
			refused("PUT", all+"/exact?source=job&destination=db", body)
			require.Regexp(w, refusal, a.refuses("intention", "create", "-file", w.fileWith(body)))
		}
		const job = `{"SourceName":"job","DestinationName":"db","Action":"allow"`
		refused("POST", all+"?peer=east", job+"}")
		refused("PUT", all+"/exact?source=job&destination=db&peer=east", job+"}")
		refused("DELETE", all+"/exact?source=web&destination=db&peer=east", "")
		for _, field := range strings.Fields("Peer source_peer Namespace source_ns Partition sameness-group destination_ns") {
			refused("PUT", all+"/exact?source=job&destination=db&"+field+"=east", job+"}")
			require.Regexp(w, refusal, a.refuses("intention", "create", "-file", w.fileWith(job+`,"`+field+`":"east"}`)))
		}
		for _, field := range []string{"Namespace", "Partition", "SamenessGroup"} {
			refused("PUT", "/v1/config", strings.ReplaceAll(withPeers, `"job","Peer"`, `"job","`+field+`"`))
		}
		a.refuses("intention", "create", "-namespace=team", "job", "db")
		a.refuses("intention", "delete", "-partition=team", "web", "db")
		require.Equal(w, before, a.Get(all))
		require.JSONEq(w, "[]", a.Get("/v1/config/ingress-gateway"))

		for _, q := range []string{"default/", "default/default/", "*/"} {
			require.Equal(w, "Created: * => * (deny)\n", a.run("intention", "create", "-deny", q+"*", q+"*"))
			require.Equal(w, "Intention deleted.\n", a.run("intention", "delete", q+"*", q+"*"))
		}
	})
}

func TestCommandsTellAPeersIntentionFromALocalOne(t *testing.T) {
	withServer(t, `default_intention_policy = "deny"`, func(w *World, a *Agent) {
		a.writeEntry(withPeers)
		require.Regexp(w, `(?s)peer:east/web.*allow`, a.run("intention", "get", "peer:east/web", "db"))
		require.Regexp(w, `(?s)about "web", not "team/web".*deny`, a.run("intention", "get", "team/web", "db"))
		require.Equal(w, 404, a.Try("GET", "/v1/connect/intentions/exact?source=job&destination=db", "").Status)
		require.Contains(w, a.run("intention", "list"), "peer:east/job")
		require.Contains(w, a.run("intention", "match", "db"), "peer:east/job => db")
		require.Contains(w, a.refuses("connect", "explain", "job", "db"), "job may NOT connect")
		require.Contains(w, a.refuses("connect", "explain", "peer:east/web", "db"), "intention get")
		require.Regexp(w, `nothing to delete.\npeer:east/job .* stays`, a.run("intention", "delete", "job", "db"))

		report, advice, _ := strings.Cut(a.run("intention", "delete", "WEB", "db"), "Delete it with: ")
		require.Contains(w, report, "nothing to delete")
		advice, _, _ = strings.Cut(advice, "\n")
		require.Equal(w, "Intention deleted.\n", a.run(strings.Fields(advice)[1:]...))
		a.refuses("intention", "get", "web", "db")

		a.run("connect", "expose", "-service=db", "-ingress-gateway=job", "-port=1")
		a.run("intention", "check", "job", "db")
	})
}

func TestARefusedExposeChangesNothing(t *testing.T) {
	withACLServer(t, func(w *World, a *Agent) {
		expose := strings.Fields("connect expose -service=db -ingress-gateway=web -port=1")
		a.run("acl", "policy", "create", "-name=mesh", `-rules=mesh = "write", service_prefix "" { policy = "read" }`)
		a.run("acl", "token", "create", "-policy-name=mesh", "-secret="+spareID)
		weak := append(expose, "-token="+spareID)
		require.Contains(w, a.refuses(weak...), "intentions:write")
		a.writeEntry(withPeers)
		quoted := strings.Split(a.refuses(expose...), "`")
		require.JSONEq(w, "[]", a.Get("/v1/config/ingress-gateway"))
		a.run(strings.Fields(quoted[len(quoted)-2])...)
		require.Contains(w, a.run(weak...), "Intention already exists")
	})
}

func TestNoWriteOfAnIntentionDropsAJWT(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		const all, jwt = "/v1/connect/intentions", `"JWT":{"Providers":[{"Name":"j","VerifyClaims":[]}]}}`
		const exact = all + "/exact?source=job&destination=db"
		const body, advice = `{"SourceName":"job","DestinationName":"db","Action":"allow",` + jwt, "service-intentions entry"
		a.run("intention", "create", "-deny", "web", "db")
		before, id := a.Get(all), get[[]struct{ ID string }](a, all)[0].ID
		for path, method := range map[string]string{all: "POST", all + "/" + id: "PUT", exact: "PUT"} {
			require.Contains(w, a.Try(method, path, body).Body, advice)
		}
		require.Contains(w, a.refuses("intention", "create", "-file", w.fileWith(body)), advice)
		require.Equal(w, before, a.Get(all))

		a.Put("/v1/config", `{"Kind":"service-defaults","Name":"db","Protocol":"http"}`)
		a.Put("/v1/config", `{"Kind":"jwt-provider","Name":"j","JSONWebKeySet":{"Local":{"Filename":"keys.json"}}}`)
		a.Put("/v1/config", `{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Action":"deny"}],`+jwt)
		a.Put(exact, body)
		a.Put(exact, a.Get(exact))
		require.Contains(w, a.Get(exact), "Providers")
	})
}
