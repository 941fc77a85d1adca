package agenttest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// store writes keys under their exact names, as a program of concord.3 did through any URL.
func (a *Agent) store(value string, keys ...string) {
	for _, key := range keys {
		a.Put("/v1/txn", fmt.Sprintf(`[{"KV": {"Verb": "set", "Key": %q, "Value": %q}}]`, key,
			base64.StdEncoding.EncodeToString([]byte(value))))
	}
}

// keysAt are the names in the response to a list, whether it has keys or entries.
func (a *Agent) keysAt(spelling string) (names []string) {
	var entries []struct{ Key string }
	for list, into := range map[string]any{"?keys": &names, "?recurse": &entries} {
		if r := a.Try("GET", "/v1/kv/"+spelling+list, ""); r.Status != 404 {
			require.NoError(a.w, json.Unmarshal([]byte(r.Body), into), r.Body)
		}
	}
	require.Len(a.w, entries, len(names), spelling)
	return names
}

// Such a client, as curl without -L, takes a redirect for a success.
func TestClientThatFollowsNoRedirect(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		a.HTTP.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		session := func() string { return strings.Split(a.Put("/v1/session/create", ""), `"`)[3] }
		require.Equal(w, "true", a.Put("/v1/kv/app//version", "42"))
		then := a.Must("GET", "/v1/kv/app/version", "").Index()
		for _, read := range []string{"?raw", "?raw&stale", "?raw&index=1", "?raw&at=" + then} {
			require.Equal(w, "42", a.Get("/v1/kv/app/./version"+read), read)
		}
		require.Equal(w, []string{"app/version"}, get[[]string](a, "/v1/kv//app//?keys&at="+then))
		require.Equal(w, "true", a.Put("/v1/kv//jobs/nightly?acquire="+session(), ""))
		require.Equal(w, "false", a.Put("/v1/kv/jobs//nightly?acquire="+session(), ""))
		require.Equal(w, []string{"app/version", "jobs/nightly"}, a.keysAt("/"))
		for _, status := range []string{"applied", "replayed"} {
			r := a.Do(time.Minute, "PUT", "/v1/kv/app//once?cas=0", "v", "Idempotency-Key", "k")
			require.Equal(w, []string{"true", status}, []string{r.Body, r.Header.Get("Idempotency-Status")})
		}
		a.Must("DELETE", "/v1/kv/app//version", "")
		a.Must("DELETE", "/v1/kv//jobs/?recurse", "")
		require.Equal(w, []string{"app/once"}, a.keysAt(""))
	})
}

func TestRateLimitsSeeTheKeyThatIsUsed(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		a.store("old", "shop/db")
		a.Put("/v1/config", `{"Kind": "control-plane-request-limit", "Name": "shop", "Mode": "enforcing", "Overrides": [
			{"Address": "0.0.0.0/0", "Requests": [{"Name": "key:shop/", "Method": "KVS.Apply", "Rate": 0}]}]}`)
		time.Sleep(time.Second) // The server follows the entry.
		for _, name := range []string{"shop/db", "/shop/db", "./shop//db"} {
			require.Equal(w, 429, a.Do(time.Minute, "PUT", "/v1/kv/"+name, "new").Status, name)
		}
	})
}

func TestWriteBelowAPrefixWithALeadingSlash(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		a.store("old", "shop/db", "shop/port")
		then := a.Must("GET", "/v1/kv/shop/port", "").Index()
		a.Put("/v1/kv//shop/db", "new")
		require.Equal(w, []string{"shop/db", "shop/port"}, a.keysAt("/shop/"))
		require.Equal(w, "new", a.Get("/v1/kv/shop/db?raw"))
		require.Equal(w, "old", a.Get("/v1/kv//shop/db?raw&at="+then))

		require.Contains(w, a.run("kv", "put", "/shop/db", "newer"), "written to: shop/db")
		require.Contains(w, a.run("kv", "put", "/other/k", "v"), "written to: other/k")
		require.Equal(w, "shop/db:newer\nshop/port:old\n", a.run("kv", "get", "-recurse", "/shop/"))
		a.store("longer", "/shop/port2")
		a.run("kv", "delete", "/shop/port")
		a.refuses("kv", "get", "/shop/port")
	})
}

// Each spelling reaches its own key while both are stored.
func TestStoredSpellingsStayApart(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		for written, short := range map[string]string{"/shop/db": "shop/db", "a//b": "a/b", "c/./d": "c/d"} {
			a.store("old", short, written)
			at := "/v1/kv/" + written
			then := a.Must("GET", at, "").Index()
			a.Put(at, "by HTTP")
			require.Equal(w, "by HTTP\n", a.run("kv", "get", written))
			a.run("kv", "put", written, "by the command")
			require.Equal(w, "by the command", a.Get(at+"?raw"))
			a.Must("DELETE", at, "")
			require.NotContains(w, a.keysAt(""), written)
			require.Equal(w, "old", a.Get("/v1/kv/"+short+"?raw"))
			require.Equal(w, written, get[[]struct{ Key string }](a, at+"?at="+then)[0].Key)
		}
	})
}

func TestBlockingQuerySeesAWriteAtItsURL(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		a.store("old", "/stored/a", "short/a")
		for _, name := range []string{"/stored/a", "/stored/new", "/short/a", "/short/new", "/none/new", "%2Fexact"} {
			at := "/v1/kv/" + name
			index, woken := a.Try("GET", at, "").Index(), make(chan Response, 1)
			go func() { woken <- a.Do(time.Minute, "GET", at+"?raw&wait=30s&index="+index, "") }()
			time.Sleep(time.Second)
			a.Put(at, "new")
			r := <-woken
			require.Equal(w, "new", r.Body, name)
			require.Less(w, r.Took, 5*time.Second, name)
		}
	})
}

// A slash or a dot too many must not turn a deletion of nothing into one of everything.
func TestRecursiveDeletionIsNotWidened(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		a.store("v", "a/b", "ab")
		for _, prefix := range []string{"/v1/kv//", "/v1/kv///", "/v1/kv/.", "/v1/kv/./", "/v1/kv//.", "/v1/kv/a/.",
			"/v1/kv/a//", "/v1/kv/a///", "/v1/kv/a/./", "/v1/kv//a//", "/v1/kv/%61//", "//v1/kv/a//", "/v1/./kv/a/.",
			"/v1//kv//"} {
			r := a.Try("DELETE", prefix+"?recurse", "")
			require.Equal(w, 400, r.Status, prefix)
			require.Len(w, a.keysAt(""), 2, prefix)
			_, advised, _ := strings.Cut(r.Body, "To delete those, write ")
			a.Must("DELETE", strings.TrimSpace(advised)+"?recurse", "")
			require.NotContains(w, a.keysAt(""), "a/b", prefix)
			a.store("v", "a/b", "ab")
		}
		for _, escaped := range []string{"/v1%2Fkv%2F/", "/v1%2Fkv%2Fa%2F/", "/v1%2Fkv%2Fa%2F.."} {
			require.False(w, a.Try("DELETE", escaped+"?recurse", "").OK(), escaped)
			require.Len(w, a.keysAt(""), 2, escaped)
		}
		a.store("v", "a//c")
		for _, prefix := range []string{"a//", "none//", "a/none//", "a/%2F"} {
			a.Must("DELETE", "/v1/kv/"+prefix+"?recurse", "")
		}
		require.Equal(w, []string{"a/b", "ab"}, a.keysAt(""))
	})
}

func TestPermissionsAreThoseOfTheKeyThatIsUsed(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1, ACL: true}).Servers[0]
		writer := func(name, prefix string) func(method, key string) int {
			a.Put("/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name,
				fmt.Sprintf(`key_prefix %q { policy = "write" }`, prefix)))
			var token struct{ SecretID string }
			require.NoError(w, json.Unmarshal([]byte(a.Put("/v1/acl/token", `{"Policies": [{"Name": "`+name+`"}]}`)), &token))
			return func(method, key string) int {
				return a.Do(time.Minute, method, "/v1/kv/"+key, name, "X-Consul-Token", token.SecretID).Status
			}
		}
		short, long := writer("short", "shop/"), writer("long", "/shop/")
		require.Equal(w, 200, long("PUT", "/shop/db"))
		require.Equal(w, 200, short("PUT", "/shop/db"))
		require.Equal(w, "long", a.Get("/v1/kv/%2Fshop/db?raw"))
		require.Equal(w, "short", a.Get("/v1/kv/shop/db?raw"))
		require.Equal(w, 403, short("PUT", "%2Fshop/db"))
		require.Equal(w, 403, long("PUT", "shop//db"))
		for range 2 {
			require.Equal(w, 200, long("DELETE", "/shop/db"))
		}
		require.Equal(w, []string{"shop/db"}, a.keysAt(""))
	})
}
