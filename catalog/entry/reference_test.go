package entry

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/fielddocs"
	"concord/internal/test/golden"
)

// referenceHead and referenceACLs have apostrophes in place of backticks.
const referenceHead = `# Config entries

Generated from 'catalog/entry' by 'go test ./catalog/entry -run Reference -update'. The documentation of Consul
(https://developer.hashicorp.com/consul/docs/reference/config-entry) has more on each field.

Write an entry with 'concord config write'. Field names can also be in snake case, such as 'mesh_gateway'. All entries have
'Kind', 'Meta' and, unless the table says otherwise, a 'Name'.

| kind | purpose | name | permission to read | permission to write |
|---|---|---|---|---|
`

const referenceACLs = `
A token that can write a service can also read the entries that its proxy needs: 'service:write' on any service reads
'jwt-provider' entries, and 'service:write' on an API gateway reads its routes.

Code that runs inside Envoy can access the private key of the service. So the extensions 'builtin/lua' and 'builtin/wasm', and
Envoy resources in JSON, need 'mesh:write' as well as 'service:write'. This applies to 'service-defaults', and to proxy
settings in registrations, such as 'envoy_public_listener_json'.
`

// reference describes all kinds, from the table and the structures alone.
func reference() string {
	var b strings.Builder
	b.WriteString(strings.ReplaceAll(referenceHead, "'", "`"))
	for _, k := range Kinds {
		name, read, write := k.Only, "none", "`"+string(k.Write)+":write`"
		if k.Nameless {
			name = "none"
		}
		if k.Read != "" {
			read = "`" + string(k.Read) + ":read`"
		}
		if k.System != "" {
			write = "read-only"
		}
		fmt.Fprintf(&b, "| [%s](#%[1]s) | %s | %s | %s | %s |\n", k.Name, k.What, name, read, write)
	}
	b.WriteString(strings.ReplaceAll(referenceACLs, "'", "`"))
	for _, k := range Kinds {
		fmt.Fprintf(&b, "\n## %s\n\n", k.Name)
		fields(&b, "", reflect.TypeOf(k.New()).Elem())
	}
	return b.String()
}

// fields lists those of a structure, and of the structures in it.
func fields(b *strings.Builder, indent string, t reflect.Type) {
	for i := range t.NumField() {
		f := t.Field(i)
		if f.Anonymous {
			if f.Type != reflect.TypeFor[Head]() {
				fields(b, indent, f.Type)
			}
			continue
		}
		kind, inner := fielddocs.Type(f.Type)
		fmt.Fprintf(b, "%s- `%s`: %s. %s\n", indent, f.Name, kind, fielddocs.Of(t, f))
		if inner != nil {
			fields(b, indent+"  ", inner)
		}
	}
}

// TestReference compares docs/config-entries.md with the kinds.
func TestReference(t *testing.T) {
	t.Parallel()
	golden.File(t, "../../docs/config-entries.md", reference())
}

// Each kind is read, completed and written without loss, and its empty entry costs no panic.
func TestKinds(t *testing.T) {
	t.Parallel()
	for _, k := range Kinds {
		e := k.New()
		*e.ID() = Head{Kind: k.Name, Name: "a", Meta: map[string]string{"k": "v"}}
		if k.Only != "" {
			e.ID().Name = k.Only
		}
		err := Finish(e)
		text, failed := Text(e)
		require.NoError(t, failed)
		again, failed := Read(k.Name, text)
		require.NoError(t, failed, text)
		require.Equal(t, err, Finish(again), "%s", k.Name)
		twice, failed := Text(again)
		require.NoError(t, failed)
		require.JSONEq(t, text, twice)
		require.True(t, json.Valid([]byte(text)))
	}
}
