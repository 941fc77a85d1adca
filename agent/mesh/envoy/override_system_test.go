//go:build system

package envoy

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"concord/agent/mesh/state"
	"concord/internal/test/need"
)

var patchCount = flag.Int("patches", 150, "how many patches to try")

// valuesFor are some that a patch may give a field, good ones and bad ones.
func valuesFor(f protoreflect.FieldDescriptor) (all []any) {
	if f.IsMap() || f.Message() != nil && f.Message().FullName() == "google.protobuf.Any" {
		return []any{nil}
	}
	switch f.Kind() {
	case protoreflect.BoolKind:
		all = []any{true, false}
	case protoreflect.StringKind:
		all = []any{"", "x", "%"}
	case protoreflect.EnumKind:
		for i := range f.Enum().Values().Len() {
			all = append(all, string(f.Enum().Values().Get(i).Name()))
		}
	case protoreflect.MessageKind:
		all = []any{map[string]any{}, "1s", true, 1}
	default:
		all = []any{0, 1, 100000}
	}
	if f.IsList() {
		for i, v := range all {
			all[i] = []any{v}
		}
	}
	return append(all, nil)
}

// patchesOf are services with a patch for each field of the resources, and of the messages in them.
func patchesOf() (entries []string) {
	for _, kind := range slices.Sorted(maps.Keys(patchable)) {
		var add func(d protoreflect.MessageDescriptor, path string, depth int)
		add = func(d protoreflect.MessageDescriptor, path string, depth int) {
			for i := range d.Fields().Len() {
				f := d.Fields().Get(i)
				at := path + "/" + f.TextName()
				for _, v := range valuesFor(f) {
					for _, direction := range []string{"inbound", "outbound"} {
						op := "add"
						if v == nil {
							op = "remove"
						}
						value, _ := json.Marshal(v)
						entries = append(entries, of("service-defaults", fmt.Sprintf(`"Protocol":"http","EnvoyExtensions":[`+
							`{"Name":"builtin/property-override","Arguments":{"Patches":[{"Op":%q,"Path":%q,"Value":%s,`+
							`"ResourceFilter":{"ResourceType":%q,"TrafficDirection":%q}}]}}]`, op, at, value, kind, direction)))
					}
				}
				if f.Message() != nil && !f.IsMap() && !f.IsList() && depth > 0 {
					add(f.Message(), at, depth-1)
				}
			}
		}
		add(patchable[kind].ProtoReflect().Descriptor(), "", 2)
	}
	return entries
}

// An Envoy takes each patch that may be written. If it refused one, it would keep its old intentions.
func TestPatches(t *testing.T) {
	t.Parallel()
	program := need.Program(t, "envoy")
	all := patchesOf()
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	var good []*state.Proxy
	for _, text := range all[:min(*patchCount, len(all))] {
		if e := written(t, text); len(faults(e)) == 0 {
			good = append(good, trials(e)[0])
		}
	}
	require.NotEmpty(t, good)
	t.Logf("%d of %d patches", len(good), len(all))
	envoyTakes(t, program, good)
}
