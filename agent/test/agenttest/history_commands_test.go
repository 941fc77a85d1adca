package agenttest

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
)

// recording starts a server whose history is on, and returns a client agent of it.
func (w *World) recording(s Spec) (*Cluster, *Agent) {
	s.Servers, s.Clients = 1, 1
	c := w.Cluster(s)
	c.Clients[0].Put("/v1/config", `{"Kind":"history"}`)
	return c, c.Clients[0]
}

// undo runs the command that an output offers.
func (a *Agent) undo(output string) string {
	a.w.Helper()
	command := regexp.MustCompile(`To (?:undo|do exactly) this, run:\n +\S+ (kv revert .*)`).FindStringSubmatch(output)
	require.NotNil(a.w, command, output)
	return a.run(strings.Fields(command[1])...)
}

// fill writes keys whose values are "v".
func (a *Agent) fill(prefix string, n int) {
	const atOnce = 125
	for first := 0; first < n; first += atOnce {
		var ops []string
		for i := first; i < min(n, first+atOnce); i++ {
			ops = append(ops, fmt.Sprintf(`{"KV":{"Verb":"set","Key":"%s%d","Flags":%[2]d,"Value":"dg=="}}`, prefix, i))
		}
		a.Put("/v1/txn", "["+strings.Join(ops, ",")+"]")
	}
}

func TestVersionsAndReverts(t *testing.T) {
	busy.Excuse(t, "it deletes all keys")
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{})
		for _, value := range []string{"a\nb\nc", "a\nB\x1b\nc", "short"} {
			a.run("kv", "put", "k", value)
			a.run("kv", "put", "k2", value)
			time.Sleep(time.Minute)
		}
		require.Regexp(w, `(?s)create .*agent c1\n    a\n    b\n    c\n.* update .*\n     a\n    -b\n    \+B\\\w+\n     c\n`+
			`.* update .*\n    short\n$`, a.run("kv", "history", "/k"))
		require.Equal(w, "a\nb\nc\n", a.run("kv", "get", "-at=150s", "k"))
		require.Equal(w, "k\nk2\n", a.run("kv", "get", "-keys", "-at=150s", "k"))
		require.Regexp(w, `^update  k\nupdate  k2\nDry run: .* 0 created, 2 updated, 0 deleted.\nTo do exactly`,
			a.run("kv", "revert", "-to=150s", "-dry-run", "k"))
		require.Equal(w, "short", a.Get("/v1/kv/k?raw"))
		revert := a.run("kv", "revert", "-to="+time.Now().Add(-150*time.Second).Format(time.TimeOnly), "-exact", "k")
		require.Equal(w, "a\nb\nc short", a.Get("/v1/kv/k?raw")+" "+a.Get("/v1/kv/k2?raw"))
		a.undo(revert)
		require.Equal(w, "short", a.Get("/v1/kv/k?raw"))
		require.Contains(w, a.run("history", "-limit=1"), "There are earlier changes")
		require.Contains(w, a.run("history", "-limit=1", "-since=1h"), "There are later changes")
		require.Contains(w, a.run("history", "-since=1h"), "The history is complete after")
		require.Contains(w, a.run("history", "status"), `["vault/"]`)

		session := a.create("/v1/session/create", "").ID
		a.Put("/v1/kv/k?acquire="+session, "held")
		require.Contains(w, a.refuses("kv", "revert", "-to=150s", "k"), "is locked by session "+session)
		require.Equal(w, http.StatusConflict, a.Try("PUT", "/v1/history/revert",
			`{"Key":"k","At":"`+time.Now().Add(-150*time.Second).Format(time.RFC3339)+`"}`).Status)
		require.Equal(w, "short", a.Get("/v1/kv/k2?raw"), "a revert is atomic")
		require.Contains(w, a.refuses("kv", "revert", "-to=1h", "k"), "The history of keys begins at")
		require.Equal(w, http.StatusGone, a.Try("GET", "/v1/kv/k?at=1", "").Status)

		require.Regexp(w, `Purged 2 old values.*\n.*"k2" still has a value.*\n.*Raft log`, a.run("history", "purge", "k2"))
		require.Contains(w, a.run("kv", "history", "k2"), "(value omitted: purged)")
		require.Contains(w, a.refuses("kv", "get", "-at=150s", "k2"), "was purged")

		a.Put("/v1/kv/vault/a", "1")
		require.Contains(w, a.refuses("kv", "export", "-at=0s"), "Keys with the prefix vault/ are left out")
		require.Contains(w, a.run("kv", "export", "-incomplete", "-at=0s"), `"key": "k2"`)
		require.Contains(w, a.run("kv", "delete", "-recurse", ""), "Deleted 3 keys. The history cannot bring back 1 of them")
		a.Put("/v1/kv/vault/a", "1")
		require.Regexp(w, `cannot bring them back[^\n]*\n$`, a.run("kv", "delete", "-recurse", "vault/"))

		a.Put("/v1/agent/service/register", `{"Name":"web","Check":{"TTL":"1m","Status":"passing"}}`)
		a.awaitText("/v1/history?kind=check&service=web", "critical", true)
		require.Regexp(w, `service:web of web on c1 +passing -> critical`, a.run("history", "-service=web"))
	})
}

func TestHistoryNeedsPermissions(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{ACL: true})
		a.Put("/v1/acl/policy", `{"Name":"shop","Rules":"key_prefix \"shop/\" { policy = \"write\" }"}`)
		token := a.create("/v1/acl/token", `{"Description":"deployer","Policies":[{"Name":"shop"}]}`)
		as := "-token=" + token.SecretID
		run := func(request string) int { return a.as(token.SecretID, request, `{"Prefix":"","Undo":9}`).Status }
		a.run("kv", "put", "hidden", "1")
		require.Equal(w, http.StatusOK, run("PUT /v1/kv/shop/a"))
		for _, request := range []string{"GET /v1/history/status", "DELETE /v1/history?prefix=shop/",
			"PUT /v1/history/revert", "GET /v1/history?accessor=" + token.AccessorID} {
			require.Equal(w, http.StatusForbidden, run(request), request)
		}
		require.Contains(w, a.run("history", "-accessor="+token.AccessorID), `"deployer" `+token.AccessorID[:8])
		require.NotContains(w, a.run("history", "-format=json"), token.SecretID)

		out := a.run("history", as)
		require.Regexp(w, `shop/a +create +-\n.*ACLs hide some changes`, out)
		require.NotContains(w, out, "hidden")
		require.Contains(w, a.refuses("kv", "history", as, "hidden"), "Permission denied")
		a.Token = token.SecretID
		require.Contains(w, a.undo(a.run("kv", "delete", "-recurse", "shop/")), "1 created")
	})
}

func TestHistoryThatIsOff(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.Cluster(Spec{Servers: 1}).Servers[0]
		a.Put("/v1/config", `{"Kind":"history","Enabled":false}`)
		a.fill("k", 2)
		require.Regexp(w, `Deleted 2 keys. This cannot be undone. .*\n.*"Kind": "history".* config write -\n$`,
			a.run("kv", "delete", "-recurse", "k"))
		for _, command := range []string{"history", "history purge k", "kv history k", "kv get -at=1m k",
			"kv export -at=1m", "kv revert -to=1m k", "kv revert -undo=9 -dry-run k"} {
			require.Contains(w, a.refuses(strings.Fields(command)...), "History is off", command)
		}
		require.Equal(w, http.StatusGone, a.Try("GET", "/v1/history", "").Status)
		require.Contains(w, a.run("history", "status"), "History is off")
		a.awaitFinding("history-off")
		a.Put("/v1/config", `{"Kind":"history"}`)
		out, _ := a.CLI("doctor")
		require.NotContains(w, out, "history-off")
	})
}

func TestRevertDoesWhatItsDryRunSaid(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{ACL: true})
		a.fill("shop/", 2)
		time.Sleep(time.Minute)
		a.Put("/v1/kv/shop/0", "wrong")
		dry := a.run("kv", "revert", "-to=30s", "-dry-run", "shop/")
		a.Put("/v1/kv/shop/new", "meanwhile")
		_, command, _ := strings.Cut(dry, " kv revert ")
		require.Contains(w, a.refuses(strings.Fields("kv revert "+command)...), `"shop/new" has changed at index`)
		require.Equal(w, "wrong", a.Get("/v1/kv/shop/0?raw"))

		dry = a.run("kv", "revert", "-to=30s", "-dry-run", "shop/")
		a.Put("/v1/kv/other", "meanwhile")
		time.Sleep(time.Minute)
		require.Contains(w, a.undo(dry), "0 created, 1 updated, 1 deleted")
	})
}

func TestRevertSkipsKeyOfDeadWorker(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{})
		session := a.create("/v1/session/create", `{"Behavior":"delete"}`).ID
		a.Put("/v1/kv/app/worker?acquire="+session, "192.0.2.1")
		a.Put("/v1/kv/app/timeout", "30")
		time.Sleep(time.Minute)
		a.Put("/v1/kv/app/timeout", "oops")
		a.Put("/v1/session/destroy/"+session, "")
		dry := a.run("kv", "revert", "-to=30s", "-dry-run", "app/")
		for _, out := range []string{dry, a.undo(dry)} {
			require.Regexp(w, `skip    app/worker\n.* 0 created, 1 updated, 0 deleted.\nSkipped 1 key that the end of a session`, out)
			require.NotContains(w, out, "changed again")
		}
		require.Equal(w, "app/timeout:30\n", a.run("kv", "get", "-recurse", "app/"))
		a.run("kv", "revert", "-to=30s", "-exact", "app/worker")
		require.Equal(w, "192.0.2.1", a.Get("/v1/kv/app/worker?raw"))
	})
}
