//go:build system

package command

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
	"concord/agent/daemon/watch"
)

// The handler runs for each new value, with the index of its answer. It does not run for answers with the same value.
func TestWatchWithHandler(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet { // as Consul, it has no streams
			http.NotFound(w, r)
			return
		}
		n := asked.Add(1)
		answers := []struct{ index, value string }{{"7", "1"}, {"7", "9"}, {"8", "1"}, {"9", "2"}}
		if int(n) > len(answers) {
			cancel()
			return
		}
		if n > 1 {
			require.NotEmpty(t, r.URL.Query().Get("index"))
		}
		w.Header().Set("X-Consul-Index", answers[n-1].index)
		io.WriteString(w, answers[n-1].value)
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "out")
	ui := new(clitest.UI)
	c := &call{args: []string{fmt.Sprintf("(echo $CONSUL_INDEX; cat) >>%s", file)}, api: connect(t, server.URL), ui: ui}
	w, err := watch.New(map[string]any{"type": "services"})
	require.NoError(t, err)
	require.NoError(t, c.watchWith(ctx, w, true), ui.Stderr())
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "7\n1\n9\n2\n", string(text))
}

func TestWatchEndsWithItsHandler(t *testing.T) {
	t.Parallel()
	a := &agent{answers: map[string]string{"GET /v1/agent/self": "{}", "GET /v1/catalog/nodes": "[]"}}
	code, _, errs := run(t, a, "", "watch", "-type=nodes", "exit 3")
	require.Equal(t, 1, code)
	require.Contains(t, errs, "Error executing handler: exit status 3")
	code, _, errs = run(t, a, "", "watch", "-type=nodes", "-shell=false", "/does/not/exist")
	require.Equal(t, 1, code)
	require.Contains(t, errs, "Error executing handler: ")
}
