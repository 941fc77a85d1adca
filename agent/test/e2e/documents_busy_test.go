//go:build system && linux

package e2e

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/busy"
)

// pageInUse says how the cluster of a page is put to use. By default the load starts after the first block, at
// $CONSUL_HTTP_ADDR with $CONSUL_HTTP_TOKEN, and ends after the last.
type pageInUse struct {
	// from and until are texts in the block after which the load starts, and in that before which it ends.
	from, until   string
	token, excuse string
}

var pagesInUse = map[string]pageInUse{
	"README.md":              {from: "export CONSUL_HTTP_ADDR", until: "concord leave"},
	"docs/acl-rules.md":      {token: "root"},
	"docs/guides/acl.md":     {from: "acl bootstrap"},
	"docs/guides/cluster.md": {from: "export CONSUL_HTTP_ADDR"},
	"docs/guides/outage.md":  {until: "rm -r data3"}, // the recoveries that follow may lose writes
	"docs/tls.md":            {from: "-encrypt=$KEY"},
	"docs/gossip-agent.md":   {excuse: "gossip-only agents store no records"},
	"docs/guides/secure.md":  {until: "kill -QUIT"}, // the new cluster denies the load
}

// The page has a network of its own, so the load runs there as another process of the test's program.
const (
	loadArgument = "load-beside-a-page"
	startOfLoad  = `mkfifo .load
%q ` + loadArgument + ` %t "%s" "${CONSUL_HTTP_ADDR:-127.0.0.1:8500}" >.load &
load=$!
exec 9<.load
read -r <&9
`
	endOfLoad = `kill $load
wait $load
command cat <&9 >%q
`
)

// scriptOfMode is script, with a load if package busy wants that.
func scriptOfMode(t *testing.T, page string, all []block) string {
	use := pagesInUse[page]
	if use.excuse != "" {
		busy.Excuse(t, use.excuse)
	}
	if !busy.Wanted(t) {
		return script(all)
	}
	all = slices.DeleteFunc(slices.Clone(all), func(b block) bool { return b.reason != "" })
	blockWith := func(text string) int {
		i := slices.IndexFunc(all, func(b block) bool { return strings.Contains(b.code, text) })
		require.NotEqual(t, -1, i, "no block has %q", text)
		return i
	}
	from, until := blockWith(use.from)+1, len(all)
	if use.until != "" {
		until = blockWith(use.until)
	}
	program, err := os.Executable()
	require.NoError(t, err)
	during, result := script(all[from:until]), filepath.Join(t.TempDir(), "result")
	t.Cleanup(func() {
		if text, err := os.ReadFile(result); err == nil && !t.Failed() {
			busy.Note(t, "ran", strings.TrimSpace(string(text)))
		}
	})
	return script(all[:from]) +
		fmt.Sprintf(startOfLoad, program, strings.Contains(during, "snapshot restore"),
			cmp.Or(use.token, "$CONSUL_HTTP_TOKEN")) +
		during + fmt.Sprintf(endOfLoad, result) + script(all[until:])
}

// loadBesideAPage gets whether the page restores a snapshot, a token, and the address of an agent. It prints a line when
// the cluster is in use, and the result after SIGTERM.
func loadBesideAPage(args []string) (code int) {
	ended, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	load, err := busy.Start(args[1], busy.Agent{URL: "http://" + args[2], Transport: &http.Transport{}})
	if err == nil {
		if args[0] == "true" {
			load.Restore() // it may come at any time
		}
		fmt.Println("in use")
		<-ended.Done()
		var result busy.Result
		result, err = load.Stop()
		fmt.Println(result)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "FAILED: the cluster in use:", err)
		return 1
	}
	return 0
}
