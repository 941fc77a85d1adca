package endpoint

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestAddedFieldsAreOmittedWhenZero(t *testing.T) {
	t.Parallel()
	for of, names := range addedFields {
		for _, name := range names {
			f, found := of.FieldByName(name)
			require.True(t, found && len(f.Index) == 1, "%v has no field %s of its own", of, name)
			require.Regexp(t, "^,omit(zero|empty)$", f.Tag.Get("json"), "%v.%s", of, name)
		}
	}
}

// No route shows an added field behind a field that reflection cannot set.
func TestAddedFieldsCanBeReached(t *testing.T) {
	t.Parallel()
	seen := map[reflect.Type]bool{}
	var walk func(of reflect.Type)
	walk = func(of reflect.Type) {
		if of == nil || seen[of] {
			return
		}
		seen[of] = true
		switch of.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Map:
			walk(of.Elem())
		case reflect.Array:
			require.False(t, planOf(of.Elem()).needed, of)
		case reflect.Struct:
			for _, f := range reflect.VisibleFields(of) {
				if f.Anonymous && !f.IsExported() && f.Type.Kind() == reflect.Pointer {
					require.False(t, planOf(f.Type).needed, "%v embeds %v", of, f.Type)
				}
			}
			for _, f := range shown(of) {
				walk(f.Type)
			}
		}
	}
	for _, r := range table {
		forms, several := r.gives.(either)
		if !several {
			forms = either{r.gives}
		}
		for _, v := range forms {
			walk(reflect.TypeOf(v))
		}
	}
	for of := range addedFields {
		require.True(t, seen[of], "no route returns %v", of)
	}
}

// The value itself stays as it is, and so do the keys of users that have the name of an added field.
func TestWithoutAdded(t *testing.T) {
	t.Parallel()
	body := func(at time.Time) any {
		return object{"none": nil, "empty": []*catalog.DirEntry{}, "null": []*catalog.DirEntry(nil),
			"key": catalog.DirEntry{Key: "k", ModifyTime: at}, "ModifyTime": "mine",
			"list": []*catalog.CheckServiceNode{nil, {
				Node:   &catalog.Node{Meta: map[string]string{"StatusSince": "mine"}},
				Checks: []*catalog.HealthCheck{{Name: "c", StatusSince: at}}}}}
	}
	now := time.Now()
	full := body(now)
	require.Equal(t, body(time.Time{}), WithoutAdded(full))
	require.Equal(t, body(now), full)
}
