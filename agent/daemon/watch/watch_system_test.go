//go:build system

package watch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
)

func TestPrograms(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "out")
	line := "(echo $CONSUL_INDEX; cat) >>" + file
	follow(t, map[string]any{"type": "services", "handler": line}, nil, `{"a":[]}`)
	follow(t, map[string]any{"type": "services", "args": []any{"sh", "-c", line}}, nil, `{"b":[]}`)
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, "1\n{\"a\":[]}\n1\n{\"b\":[]}\n", string(text))
	err = program{"sh", "-c", "echo oops >&2; exit 3"}.Handle(t.Context(), 1, nil)
	require.EqualError(t, err, "exit status 3: oops\n")
}

func TestOutputIsLogged(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	ctx := hclog.WithContext(t.Context(), hclog.New(&hclog.LoggerOptions{Level: hclog.Debug, Output: &log}))
	require.NoError(t, program{"sh", "-c", "printf deployed; printf ', slowly' >&2"}.Handle(ctx, 1, nil))
	require.Contains(t, log.String(), `[DEBUG] agent: watch handler output: output="deployed, slowly"`)
}
