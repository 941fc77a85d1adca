package endpoint

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// encoding/json judges which fields a struct has: the schema names each that it writes.
func TestSchemasLackNoField(t *testing.T) {
	t.Parallel()
	all := newSchemas()
	for i := range table {
		table[i].operation(all)
	}
	structs := map[reflect.Type]bool{}
	for named := range all.names {
		collectStructs(named, structs)
	}
	require.Greater(t, len(structs), 200)
	delete(structs, reflect.TypeFor[catalog.ConfigEntry]()) // its kinds describe it
	delete(structs, reflect.TypeFor[serviceBody]())         // package local decodes it: see TestRegistrationsAreDecoded
	delete(structs, reflect.TypeFor[checkBody]())           // likewise
	for s := range structs {
		v := reflect.New(s)
		setFields(v.Elem())
		text, err := json.Marshal(v.Interface())
		assert.NoError(t, err, s)
		var written map[string]any
		assert.NoError(t, json.Unmarshal(text, &written), s)
		described := all.properties(s).(object)["properties"].(object)
		for name := range written {
			assert.NotNil(t, described[name], "the schema of %v lacks %s", s, name)
		}
	}
}

// collectStructs finds the structs in a type that are described by their fields, also those without a name.
func collectStructs(t reflect.Type, found map[reflect.Type]bool) {
	if special[t] != nil || found[t] {
		return
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		collectStructs(t.Elem(), found)
	case reflect.Struct:
		found[t] = true
		for _, f := range shown(t) {
			collectStructs(f.Type, found)
		}
	}
}

// setFields gives each field of a struct a value that omitempty does not leave out.
func setFields(s reflect.Value) {
	for i := range s.NumField() {
		v, f := s.Field(i), s.Type().Field(i)
		switch {
		case f.Anonymous && v.Kind() == reflect.Struct:
			setFields(v)
		case !v.CanSet():
		case v.Kind() == reflect.Pointer:
			if v.Set(reflect.New(f.Type.Elem())); f.Anonymous {
				setFields(v.Elem())
			}
		case v.Kind() == reflect.Slice && f.Type != reflect.TypeFor[json.RawMessage]():
			v.Set(reflect.MakeSlice(f.Type, 1, 1))
		case v.Kind() == reflect.Map:
			v.Set(reflect.MakeMap(f.Type))
			v.SetMapIndex(reflect.Zero(f.Type.Key()), reflect.Zero(f.Type.Elem()))
		case v.Kind() == reflect.String:
			v.SetString("{}") // some texts hold JSON
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.CanInt() || v.CanUint() || v.CanFloat():
			v.Set(reflect.ValueOf(1).Convert(f.Type))
		}
	}
}
