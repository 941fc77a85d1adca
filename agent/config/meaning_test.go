package config

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/stretchr/testify/require"
)

// loadTexts takes the texts of files, and flags. It returns the Grave warnings.
func loadTexts(t *testing.T, texts ...string) (Runtime, []string) {
	t.Helper()
	args := []string{"-config-file", file(t, "host.hcl", anyHost)}
	for _, text := range texts {
		if !strings.HasPrefix(text, "-") {
			text = "-config-file=" + file(t, "c.hcl", text)
		}
		args = append(args, text)
	}
	rt, warnings, err := Load(args)
	require.NoError(t, err, texts)
	return rt, slices.DeleteFunc(warnings, func(w string) bool { return !Grave(w) })
}

func TestEmptyStringErasesNothing(t *testing.T) {
	t.Parallel()
	const first = `acl { enabled = true, token_ttl = "5s", enable_key_list_policy = true }  ports { http = 9500 }
		retry_interval = "7s"  node_meta { a = "b" }  retry_join = ["a"]  service { name = "web" }
		audit { enabled = true  sink "a" { type = "stdout" } }`
	want, _ := loadTexts(t, first)
	for _, later := range []string{`acl { enabled = "" }`, `acl = ""`, `{"ACL": [{"Enabled": [""]}]}`, `acl_ttl = ""`,
		`acl_enable_key_list_policy = ""`, `ports { http = "" }`, `-retry-interval=`, `node_meta = ""`, `retry_join = ""`,
		`services = ""`, `audit { sink { a = "" } }`} {
		got, warnings := loadTexts(t, first, later)
		require.Equal(t, want.written, got.written, later)
		require.Len(t, warnings, 1, later)
	}
	for _, text := range []string{`acl { enabled = true }  acl { enabled = "" }`, `acl_datacenter = "dc1"  acl { enabled = "" }`} {
		got, warnings := loadTexts(t, text)
		require.True(t, got.Agent.Node.ACL.Enabled, text)
		require.Len(t, warnings, 1, text)
	}
	got, warnings := loadTexts(t, first, `acl { enabled = false }`)
	require.False(t, got.Agent.Node.ACL.Enabled, "that is what the warning advises")
	require.Empty(t, warnings)
}

func TestOnlyStringsAndAddressesTakeAnEmptyString(t *testing.T) {
	t.Parallel()
	for name, k := range keys {
		values := map[string]any{}
		put(values, name, "")
		text, err := json.Marshal(values)
		require.NoError(t, err)
		s, err := parse("c.json", text, "")
		require.NoError(t, err)
		if k.standing == served {
			overrides := k.to != nil && slices.Contains([]string{"string", "address"}, kind(k.current()))
			require.Equal(t, overrides, find(s.values, name) != nil, name)
		}
	}
	rt, warnings := loadTexts(t, `advertise_addr = "192.0.2.1"`, `advertise_addr = ""`)
	require.Equal(t, "127.0.0.1", rt.Agent.Advertise.String())
	require.Empty(t, warnings)
}

func TestWhatStandsForAListOrMapIsMerged(t *testing.T) {
	t.Parallel()
	for want, ways := range map[string][][]string{
		`retry_join = ["a", "b"]`: {{`retry_join = ["a"]`, `retry_join = "b"`}, {`retry_join = "a"`, `retry_join = ["b"]`},
			{`retry_join = "a"`, `retry_join = "b"`, `{"retry_join": {}}`}, {`-retry-join=a`, `retry_join = "b"`}},
		`http_config { block_endpoints = ["/a", "/b"] }`: {
			{`http_config { block_endpoints = "/a" }  http_config { block_endpoints = "/b" }`}},
		`services = [{name = "a"}, {name = "b"}]`: {{`{"services": {"name": "a"}}`, `{"services": {"name": "b"}}`},
			{`{"service": {"name": "a"}, "services": {"name": "b"}}`}},
		`node_meta { a = "1", b = "2" }`: {{`node_meta { a = "1" }`, `{"node_meta": [{"b": "2"}]}`, `node_meta = []`}},
	} {
		whole, warnings := loadTexts(t, want)
		require.Empty(t, warnings)
		for _, texts := range ways {
			got, warnings := loadTexts(t, texts...)
			require.Equal(t, whole.written, got.written, texts)
			require.Empty(t, warnings, texts)
		}
	}
}

func TestNumberKeepsItsSpelling(t *testing.T) {
	t.Parallel()
	for text, quoted := range map[string]string{
		`unix_sockets { mode = 0660 }`:                  `unix_sockets { mode = "0660" }`,
		`unix_sockets { mode = [0660] }`:                `unix_sockets { mode = "0660" }`,
		`node_meta { version = 1.10, rack = 010 }`:      `node_meta { version = "1.10", rack = "010" }`,
		`{"node_meta": {"id": 12345678901234567890,},}`: `node_meta { id = "12345678901234567890" }`,
		`retry_join = [10.10]`:                          `retry_join = ["10.10"]`,
		`acl_token = 07654`:                             `acl_token = "07654"`,
	} {
		want, warnings := loadTexts(t, quoted)
		require.Empty(t, warnings)
		got, warnings := loadTexts(t, text)
		require.Equal(t, want.written, got.written, text)
		require.Len(t, warnings, 1, text)
		require.NotContains(t, warnings[0], "07654 ")
	}
	rt, warnings := loadTexts(t, `datacenter = 01  ports { http = 0x2000 }  acl_ttl = 0.0  node_meta { rack = 7 }`)
	require.Equal(t, "1", rt.Agent.Node.Datacenter)
	require.Equal(t, []string{"127.0.0.1:8192"}, rt.Agent.HTTPAddrs)
	require.Empty(t, warnings)

	_, warnings = loadTexts(t, `{"unix_sockets": {"mode": 432}}`)
	require.Contains(t, fmt.Sprint(warnings), openToEverybody)
}

func TestSettingsThatConsulReadsDifferently(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		texts   []string
		warning string
	}{
		{[]string{"-datacenter=flag", `-hcl=datacenter = "hcl"`}, "datacenter comes from the flag -datacenter=flag"},
		{[]string{"-node-meta=a:1", `-hcl=node_meta { a = "2" }`}, "node_meta comes from the flag"},
		{[]string{"-datacenter=same", `-hcl=datacenter = "same"`}, ""},
		{[]string{"-datacenter=flag", `datacenter = "file"`}, ""},
		{[]string{`acl_datacenter = "dc1"  acl { enabled = false }`}, "acl.enabled is off"},
		{[]string{`acl_datacenter = "dc1"  acl { enabled = true }`}, ""},
		{[]string{`acl_datacenter = "dc1"`, `acl { enabled = false }`}, ""},
		{[]string{`primary_datacenter = "dc1"  acl { enabled = false }`}, ""},
		{[]string{`acl_replication_token = "t"`}, "acl.enable_token_replication is off"},
		{[]string{`acl_replication_token = "t"  enable_acl_replication = true`}, ""},
		{[]string{`acl { tokens { replication = "t" } }`}, ""},
	} {
		_, warnings := loadTexts(t, c.texts...)
		require.Len(t, warnings, min(1, len(c.warning)), c.texts)
		require.Contains(t, fmt.Sprint(warnings), c.warning)
	}
}

// If the empty string erased the block, the agent would start without TLS.
func TestEmptyStringHidesNoMistake(t *testing.T) {
	t.Parallel()
	host := []string{"-config-file", file(t, "host.hcl", anyHost)}
	_, _, err := Load(append(host, "-hcl", `retry_interval = "soon"`, "-hcl", `retry_interval = ""`))
	require.ErrorContains(t, err, "retry_interval")

	rt, warnings := loadTexts(t, `tls { defaults { ca_file = "missing.pem" } }`, `tls = ""`)
	require.Contains(t, fmt.Sprint(rt.Agent.TLS), "missing.pem")
	require.Contains(t, fmt.Sprint(warnings), emptyKeepsValue)
}

func TestAConfigurationLoadsInAnyEncodingThatAnEditorChose(t *testing.T) {
	t.Parallel()
	const text = `node_meta { city = "Köln" }`
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder().String(text)
	require.NoError(t, err)
	for content, warns := range map[string]bool{"\ufeff" + text: false, "\xff\xfe" + wide: false, wide: true,
		"\xff\xfe\xff\xfe" + wide: false, "\xff\xfe" + wide + "\n": false, wide + "\n": true,
		text + "\x00": true, "{\"node_meta\": {\"city\": \"Köln\"}} // M\xfcller": true} {
		rt, warnings, err := Load([]string{"-config-file", file(t, "host.hcl", anyHost), "-config-file", file(t, "c.hcl", content)})
		require.NoError(t, err, "%q", content)
		require.Equal(t, "Köln", rt.Agent.Node.Meta["city"])
		require.Equal(t, warns, strings.Contains(fmt.Sprint(warnings), "save the file as UTF-8"), "%q", content)
	}
}

func TestAnEncodingHidesNoSyntaxError(t *testing.T) {
	t.Parallel()
	_, _, err := Load([]string{"-config-file", file(t, "c.json", "{\"node_name\": \"K\xf6ln\",\n\"server\" true}")})
	require.ErrorContains(t, err, "line 1: this is not text in UTF-8")
	require.ErrorContains(t, err, "line 2")
}
