package command

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
	"concord/agent/node/archive"
	"concord/internal/msgpack"
)

// snapshotOf writes a snapshot with keys and values, in Consul's form, which does not tell bytes from text.
func snapshotOf(t *testing.T, pairs ...string) string {
	t.Helper()
	state := msgpack.AppendUint(msgpack.AppendString(msgpack.AppendMap(nil, 1), "LastIndex"), 9)
	for ; len(pairs) > 0; pairs = pairs[2:] {
		state = msgpack.AppendUint(msgpack.AppendString(msgpack.AppendMap(append(state, 2), 3), "Flags"), 1<<64-1)
		for _, text := range []string{"Key", pairs[0], "Value", pairs[1]} {
			state = msgpack.AppendString(state, text)
		}
	}
	var file bytes.Buffer
	meta := archive.Meta{Version: archive.Version, ID: "1-9-1", Index: 9, Term: 1, Size: int64(len(state))}
	require.NoError(t, archive.Write(&file, meta, bytes.NewReader(state)))
	path := filepath.Join(t.TempDir(), "backup.snap")
	require.NoError(t, os.WriteFile(path, file.Bytes(), 0o600))
	return path
}

// One tree goes from a snapshot back into a cluster, with each byte of its names and values.
func TestExportFromSnapshot(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 2*exportAtOnce)
	path := snapshotOf(t, "shop-archive/a", "no", "shop/a", "\xff\x00\xfe", "shop/long", long, "shop/\xe9", "", "z", "no")
	for _, prefix := range []string{"shop/", "/shop/"} {
		idle := &agent{}
		code, out, errs := run(t, idle, "", "kv", "export", "-snapshot="+path, prefix)
		require.Zero(t, code, errs)
		require.Empty(t, idle.asked)

		a := &agent{answers: map[string]string{}}
		var want []string
		for _, p := range [][2]string{{"a", " \xff\x00\xfe"}, {"long", " " + long}, {"\xe9", ""}} {
			a.answers["PUT /v1/kv/shop/"+p[0]] = "true"
			want = append(want, "PUT /v1/kv/shop/"+url.PathEscape(p[0])+"?flags=18446744073709551615"+p[1])
		}
		code, _, errs = run(t, a, out, "kv", "import", "-")
		require.Zero(t, code, errs)
		require.Equal(t, want, a.asked)
	}
	code, out, errs := run(t, &agent{}, "", "kv", "export", "-snapshot="+path, "none/")
	require.Equal(t, []any{0, "[]\n"}, []any{code, out})
	require.Contains(t, errs, `no key that begins with "none/"`)
}

func TestExportFromOlderSnapshots(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]exported{
		"consul-1.8.snap": {Key: "a/b", Value: "MQ=="},
		"released.snap":   {Key: "CaSe", Flags: 1<<64 - 1, Value: "dgD/"},
	} {
		code, out, errs := run(t, &agent{}, "", "kv", "export", "-snapshot=../../node/archive/testdata/"+file, want.Key)
		require.Zero(t, code, errs)
		var got []exported
		require.NoError(t, json.Unmarshal([]byte(out), &got))
		require.Equal(t, []exported{want}, got)
	}
}

// The checksums come last. What was printed before them must not pass for a whole export, nor must the live keys.
func TestExportFromBadSnapshot(t *testing.T) {
	t.Parallel()
	path := snapshotOf(t, "a", strings.Repeat("x", 2*exportAtOnce), "b", "1")
	whole, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, whole[:len(whole)-4], 0o600))
	for _, name := range []string{path, ""} {
		a := &agent{}
		code, out, _ := run(t, a, "", "kv", "export", "-snapshot="+name)
		require.Equal(t, 1, code)
		require.False(t, json.Valid([]byte(out)))
		require.Empty(t, a.asked)
	}
}

func decodeSnapshot(t *testing.T, path string) (lines []decoded) {
	t.Helper()
	ui := new(clitest.UI)
	require.Zero(t, Commands(ui)["snapshot decode"].Run([]string{path}), ui.Stderr())
	require.NotContains(t, ui.Stdout(), `\ufffd`)
	for text := range strings.Lines(ui.Stdout()) {
		var d decoded
		require.NoError(t, json.Unmarshal([]byte(text), &d))
		lines = append(lines, d)
	}
	return lines
}

func TestDecodeLosesNoBytes(t *testing.T) {
	t.Parallel()
	lines := decodeSnapshot(t, snapshotOf(t, "text", "café", "\xe9", "\xff\x00"))
	require.Equal(t, "café", lines[1].Data.(map[string]any)["Value"])
	require.Empty(t, lines[1].Base64)
	require.Equal(t, base64.StdEncoding.EncodeToString([]byte("\xff\x00")), lines[2].Data.(map[string]any)["Value"])
	require.Equal(t, []string{"/Data/Key", "/Data/Value"}, lines[2].Base64)

	var odd decoded
	require.Equal(t, map[string]any{"/w==": []any{"/w=="}}, odd.encode(map[string]any{"\xff": []any{"\xff"}}, ""))
	require.Equal(t, decoded{Base64: []string{"/~1w==/0"}, Base64Names: []string{"/~1w=="}}, odd)

	entries := 0
	for _, file := range []string{"released.snap", "consul-1.8.snap", "consul-1.8-intentions.snap"} {
		for _, d := range decodeSnapshot(t, "../../node/archive/testdata/"+file) {
			if d.Type == "ConfigEntry" {
				entries++
				require.Contains(t, d.Data.(map[string]any)["Entry"], "Name", "entries stay readable")
			}
		}
	}
	require.Positive(t, entries)
}

// Neither Consul nor an earlier release shows TTLs or every byte of a name. Consul has no TTLs.
func TestExportAtOtherAgentsIsExactOrFails(t *testing.T) {
	t.Parallel()
	const plain, replaced = `[{"Key":"a"}]`, `[{"Key":"r\ufffdsum\ufffd"}]`
	for want, answers := range map[string]map[string]string{
		"shows no TTLs":        {"GET /v1/kv/": plain, "GET /v1/agent/ready": "true"},
		"export without TTLs":  {"GET /v1/kv/": "500!the server s1 runs an earlier release that does not support this request"},
		"bytes that are not U": {"GET /v1/kv/": replaced},
	} {
		code, out, errs := run(t, &agent{answers: answers}, "", "kv", "export")
		require.Equal(t, []any{1, ""}, []any{code, out})
		require.Contains(t, errs, want)
		require.Contains(t, errs, "add -incomplete")
	}
	earlier := &agent{answers: map[string]string{"GET /v1/kv/": replaced, "GET /v1/agent/ready": "true"}}
	code, out, errs := run(t, earlier, "", "kv", "export", "-incomplete")
	require.Zero(t, code, errs)
	require.True(t, json.Valid([]byte(out)))

	consul := &agent{}
	code, _, errs = run(t, consul, `[{"key": "a", "value": "", "ttl": "1m"}]`, "kv", "import", "-")
	require.Equal(t, []any{1, []string{"GET /v1/agent/ready"}}, []any{code, consul.asked})
	require.Contains(t, errs, "keys never expire in Consul")
}
