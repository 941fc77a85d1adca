package sidecar

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/fielddocs"
	"concord/catalog/acl"
	"concord/catalog/entry"
)

// The outcomes of a pair of field and proxy.
const (
	withEffect  = "with an effect"
	withWarning = "with a warning or a refusal"
	shown       = "shown by another test"
	excused     = "excused"
)

// TestEachFieldCounts changes each field of each mesh config entry, and each key of Config in Consul's reference, for
// each kind of proxy that the setting concerns. The entries pass through the validation of a write, the catalog and
// agent/mesh/follow. The proxy must change, or a warning or refusal must name the field, or testdata/fields.txt must give a
// reason or another test. A reason that is no longer needed fails too. With -v the test prints the counts.
//
// For Envoy, the test compares the resources and the bootstrap configuration. For the built-in proxy, it compares what
// the proxy derives from the state, without the entries in that state, and what becomes of some requests in virtual
// time. The test shows that a field has an effect, and not that the effect is right.
//
// TestEachFieldHasACase finds the fields by reflection, and fails for a new field.
func TestEachFieldCounts(t *testing.T) {
	t.Parallel()
	table, b := readFields(t), newBench(t)
	outcomes := map[string]string{}
	for _, c := range table.cases {
		for _, kind := range c.proxies.kinds {
			before, after := b.observe(t, kind, c.world(table, false)), b.observe(t, kind, c.world(table, true))
			for _, program := range c.proxies.programs {
				outcome, err := table.judge(c, kind, program, before, after)
				if err != nil {
					t.Errorf("fields.txt:%d: %s, %s %s: %v", c.line, c.field, program, kind, err)
				} else if pair := c.field + " " + program + " " + kind; outcomes[pair] != withEffect {
					outcomes[pair] = outcome
				}
			}
		}
	}
	for _, e := range table.excuses {
		if !e.used {
			t.Errorf("fields.txt:%d: no case needs this line: delete it", e.line)
		}
	}
	counts := map[string]int{}
	for _, outcome := range outcomes {
		counts[outcome]++
	}
	for _, outcome := range []string{withEffect, withWarning, shown, excused} {
		t.Logf("%4d pairs of field and proxy %s", counts[outcome], outcome)
	}
}

// judge tells what a case does to one proxy.
func (f *fieldTable) judge(c *fieldCase, kind, program string, before, after *observation) (string, error) {
	names := func(text string) bool { return strings.Contains(text, c.word) }
	if after.refusal != "" && names(after.refusal) && c.refused {
		return withWarning, nil
	}
	if why := before.refusal + after.refusal; why != "" || c.refused {
		return "", fmt.Errorf("the write does not end as the case says: %q", why)
	}
	was, is := before.of[program], after.of[program]
	changed, atWrite := was.evidence != is.evidence, slices.ContainsFunc(after.warnings, names)
	idle := func(text string) bool { return names(text) && strings.Contains(text, "no effect") }
	i := slices.IndexFunc(f.excuses, func(e *fieldExcuse) bool { return e.covers(c.field, kind, program) })
	switch told := atWrite || slices.ContainsFunc(is.messages, names); {
	case changed && slices.ContainsFunc(slices.Concat(after.warnings, is.messages), idle):
		return "", fmt.Errorf("it has an effect, but the user is told %q %q", after.warnings, is.messages)
	case i >= 0 && (changed || told):
		return "", fmt.Errorf("line %d is stale, because there is an effect or a warning", f.excuses[i].line)
	case told:
		return withWarning, nil
	case changed && is.failed:
		return "", fmt.Errorf("the proxy fails without naming it: %q", is.messages)
	case changed:
		return withEffect, nil
	case i < 0:
		return "", fmt.Errorf("no effect and no warning %q", is.messages)
	}
	f.excuses[i].used = true
	return f.excuses[i].outcome, nil
}

// TestEachFieldHasACase fails for a new field of a mesh entry, and for a line about a field or test that is gone.
func TestEachFieldHasACase(t *testing.T) {
	t.Parallel()
	table, open := readFields(t), map[string]bool{}
	for _, k := range entry.Kinds {
		if k.Write != acl.Operator { // The operator's entries configure servers.
			leaves(k.Name+":", reflect.TypeOf(k.New()).Elem(), open)
		}
	}
	for _, c := range table.cases {
		delete(open, c.field)
	}
	for _, e := range table.unrelated {
		had := len(open)
		maps.DeleteFunc(open, func(field string, _ bool) bool { return e.fields.MatchString(field) })
		require.Less(t, len(open), had, "fields.txt:%d names no field without a case", e.line)
	}
	require.Empty(t, slices.Sorted(maps.Keys(open)), "add these fields to testdata/fields.txt")

	for _, e := range table.excuses {
		if e.outcome == shown {
			require.True(t, hasTest(t, e.why), "fields.txt:%d: there is no %s", e.line, e.why)
		}
	}
}

// hasTest looks for a test such as agent/mesh/sidecar.TestHTTP.
func hasTest(t *testing.T, name string) bool {
	folder, name, _ := strings.Cut(name, ".")
	files, err := filepath.Glob("../../../" + folder + "/*_test.go")
	require.NoError(t, err)
	return slices.ContainsFunc(files, func(file string) bool {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		return strings.Contains(string(text), "\nfunc "+name+"(")
	})
}

// leaves adds the paths of the fields that have none of their own.
func leaves(prefix string, t reflect.Type, to map[string]bool) {
	for _, f := range reflect.VisibleFields(t) {
		switch _, inner := fielddocs.Type(f.Type); {
		case f.Anonymous || !f.IsExported():
		case inner != nil && inner.NumField() > 0:
			leaves(prefix+f.Name+".", inner, to)
		default:
			to[prefix+f.Name] = true
		}
	}
}
