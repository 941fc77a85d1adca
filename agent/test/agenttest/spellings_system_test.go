//go:build system

package agenttest

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// For every spelling of a path, a read after a write or a deletion at the same URL shows it, and a write removes no key
// from any list. The folders have no keys at first, or short names, or names as written.
func TestOneURLNamesOneKey(t *testing.T) {
	withServer(t, "", func(w *World, a *Agent) {
		session := strings.Split(a.Put("/v1/session/create", `{"LockDelay": "0s"}`), `"`)[3]
		a.store("of another program", "/stray")
		n := 0
		for _, form := range []string{"N/", "/N/", "//N/", "N//", "N///", "N//sub/", "./N/", "N/./", "/N//./", "N%2F",
			"%2FN/", "N/%2F", "N/%2E/", "N%2F%2F", "N%2F.%2F", "/N%2Fsub/"} {
			for _, first := range []string{"none", "short", "as written"} {
				n++
				folder := strings.ReplaceAll(form, "N", fmt.Sprintf("f%02d", n))
				written, err := url.PathUnescape(folder)
				require.NoError(w, err)
				short := path.Clean("/" + written)[1:] + "/"
				switch first {
				case "short":
					a.store("old", short+"a", short+"d/a")
				case "as written":
					a.store("old", written+"a", written+"d/a")
					require.Equal(w, "old", a.Get("/v1/kv/"+folder+"a?raw"), folder)
				}
				changeAtRandom(a, rand.New(rand.NewPCG(uint64(n), 0)), folder, short, session)
			}
		}
		require.Equal(w, []string{"/stray"}, a.keysAt("%2Fstray"))
	})
}

func changeAtRandom(a *Agent, r *rand.Rand, folder, short, session string) {
	w := a.w
	lists := func() []string { return slices.Concat(a.keysAt(folder), a.keysAt(folder+"d/"), a.keysAt(short)) }
	for step := range 8 {
		name := []string{"a", "b", "d/a", "d/b", "e/"}[r.IntN(5)]
		at, value, before := "/v1/kv/"+folder+name, fmt.Sprint("v", step), lists()
		cas := "?cas=0"
		if old := a.Try("GET", at, ""); old.OK() {
			cas = "?cas=" + old.Index()
		}
		if op := r.IntN(6); op < 4 {
			require.Equal(w, "true", a.Put(at+[]string{"", "", cas, "?acquire=" + session}[op], value), at)
			require.Equal(w, value, a.Get(at+"?raw"), at)
			require.Contains(w, a.keysAt(folder), get[[]struct{ Key string }](a, at)[0].Key, at)
			require.Subset(w, lists(), before, at)
		} else {
			a.Must("DELETE", at+[]string{"", cas}[op-4], "")
			require.Equal(w, 404, a.Try("GET", at, "").Status, at)
		}
	}
	if r := a.Try("DELETE", "/v1/kv/"+folder+"?recurse", ""); !r.OK() {
		require.Regexp(w, `/(\.?/)$`, folder, "only the deletion of an empty last segment is refused")
		_, advised, _ := strings.Cut(r.Body, "To delete those, write ")
		a.Must("DELETE", strings.TrimSpace(advised)+"?recurse", "")
	}
	require.Empty(w, a.keysAt(folder), folder)
}
