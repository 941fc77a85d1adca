package audit

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/internal/logging"
)

func records(t *testing.T, text []byte) (all []map[string]any) {
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		var e map[string]any
		require.NoError(t, json.Unmarshal(lines.Bytes(), &e))
		all = append(all, e["payload"].(map[string]any))
	}
	return all
}

func TestRecords(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, blocking := range []bool{true, false} {
		path := filepath.Join(dir, map[bool]string{true: "sure", false: "fast"}[blocking]+".json")
		l, err := Open([]Sink{{Name: "a", File: logging.FileConfig{Path: path}, Blocking: blocking}}, nil)
		require.NoError(t, err)
		asked := Request{Operation: "PUT", Endpoint: "/v1/kv/a", Remote: "192.0.2.1:5",
			Parameters: url.Values{"cas": {"1"}}}
		end, err := l.Begin(Auth{"accessor"}, asked)
		require.NoError(t, err)
		end(Response{Status: 403, Error: "Permission denied"})
		require.NoError(t, l.Close())
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		both := records(t, text)
		require.Len(t, both, 2)
		require.Equal(t, both[0]["id"], both[1]["id"])
		require.Equal(t, "OperationStart", both[0]["stage"])
		require.Nil(t, both[0]["response"])
		require.Equal(t, map[string]any{"status": 403.0, "error": "Permission denied"}, both[1]["response"])
		require.Equal(t, map[string]any{"accessor_id": "accessor"}, both[1]["auth"])
		require.Contains(t, string(text), `"query_params":{"cas":["1"]}`)
	}
}

type full struct{}

func (full) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

// An operation that has to be recorded does not begin without its record.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	l, err := Open([]Sink{{Name: "a", File: logging.FileConfig{Path: "-"}, Blocking: true}}, full{})
	require.NoError(t, err)
	_, err = l.Begin(Auth{}, Request{})
	require.EqualError(t, err, `audit.sink "a": no space left on device`)
}
