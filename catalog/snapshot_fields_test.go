package catalog

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog/entry"
)

// portables has one record of each type that archives have.
var portables = []Portable{new(Node), new(Instance), new(HealthCheck), new(DirEntry), new(KeyTTL), new(Session),
	new(Coordinate), new(AutopilotConfig), new(PreparedQuery), new(Token), new(Policy), new(Role), new(AuthMethod),
	new(BindingRule), new(Authority), new(AuthorityConfig), new(Root), new(ConfigEntry), new(Founding), new(Peering),
	new(VirtualAddresses), new(MeshGatewayName), new(AddressPlan)}

const (
	archivedFile  = "testdata/archived.txt"
	rulesForOlder = `An agent of an earlier release drops what it does not know when it saves a snapshot. So decide:
  - Archives lack it: tag the field archive:"-", and clear it in archived.
  - Archives have it: give it a number (field.Coder.Since, or Needs for config entries), and raise ArchiveLevel.
    ForReader then carries or refuses it.
  - It has no effect in Concord, like UseSNI: an earlier agent may drop it.
Then edit ` + archivedFile + "."
)

func TestEveryRecordAndFieldHasARuleForOlderReaders(t *testing.T) {
	t.Parallel()
	var listed []string
	fields := map[string]string{}
	for _, p := range portables {
		listed = append(listed, reflect.TypeOf(p).Elem().Name())
		listFields(fields, reflect.TypeOf(p))
	}
	require.ElementsMatch(t, restorable(t), listed, "portables has all records")
	listFields(fields, reflect.TypeFor[ProxyConfig]()) // a Proxy has it as JSON
	for _, kind := range entry.Kinds {
		if sinceKind[kind.Name] == 0 { // archives have the text of the others as it is
			listFields(fields, reflect.TypeOf(kind.New()))
		}
	}
	var got strings.Builder
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		fmt.Fprintf(&got, "%s:%s\n", name, fields[name])
	}
	want, err := os.ReadFile(archivedFile)
	require.NoError(t, err)
	require.Equal(t, string(want), got.String(), rulesForOlder)
}

// restorable names the types in this package's source that implement Portable.
func restorable(t *testing.T) (names []string) {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	method := regexp.MustCompile(`(?m)^func \(\w+ \*(\w+)\) restore\(\w+ \*applier\)`)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range method.FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names
}

// listFields adds the fields of all structures in a type, by the names of these. Those that archives lack have a minus.
func listFields(all map[string]string, of reflect.Type) {
	switch of.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		listFields(all, of.Elem())
	case reflect.Struct:
		name := of.String()
		if _, seen := all[name]; seen || strings.HasPrefix(of.PkgPath(), "net") || of.PkgPath() == "time" {
			return
		}
		all[name] = ""
		for f := range of.Fields() {
			switch {
			case f.Tag.Get("archive") == "-":
				all[name] += " -" + f.Name
			case f.Tag.Get("json") != "-" && (f.IsExported() || f.Anonymous):
				all[name] += " " + f.Name
				listFields(all, f.Type)
			}
		}
	}
}
