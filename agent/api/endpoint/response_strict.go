package endpoint

import (
	"reflect"
	"slices"
	"sync"

	"concord/catalog"
)

// addedFields are the fields that responses have unasked, and that Consul's lack. Strict responses leave them out for
// clients that refuse unknown fields. The JSON of each must be omitted when it is zero.
//
// Settings that only Concord or a later Consul knows are not listed. They appear only where somebody has written them,
// and a client that wrote the record back without them would delete them. Of the listed fields, clients can write only
// a token's Name, which keepName preserves, and a key's TTL, which each write has to give anew.
var addedFields = map[reflect.Type][]string{
	reflect.TypeFor[catalog.DirEntry]():    {"ModifyTime", "TTL"},
	reflect.TypeFor[catalog.HealthCheck](): {"StatusSince"},
	reflect.TypeFor[catalog.Token]():       {"LastUsedTime", "Name"}, // a login names its token
	reflect.TypeFor[rootBody]():            {"DaysRemaining"},
	reflect.TypeFor[relatedService]():      {"ConnectedWithProxy", "ConnectedWithGateway"},
}

// WithoutAdded returns a value without the added fields. Readers share records, so it copies all that leads to one.
func WithoutAdded[T any](v T) T {
	clearAdded(reflect.ValueOf(&v).Elem())
	return v
}

// clearAdded changes v itself, and replaces what v refers to by copies.
func clearAdded(v reflect.Value) {
	t := v.Type()
	plan := planOf(t)
	if !plan.needed || t.Kind() != reflect.Struct && v.IsZero() {
		return
	}
	switch t.Kind() {
	case reflect.Struct:
		for _, i := range plan.added {
			v.Field(i).SetZero()
		}
		for _, i := range plan.inner {
			clearAdded(v.Field(i))
		}
	case reflect.Pointer:
		v.Set(clearedCopy(v.Elem()).Addr())
	case reflect.Interface:
		v.Set(clearedCopy(v.Elem()))
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(t, 0, v.Len()), v))
		for i := range v.Len() {
			clearAdded(v.Index(i))
		}
	case reflect.Map:
		own := reflect.MakeMapWithSize(t, v.Len())
		for key, element := range v.Seq2() {
			own.SetMapIndex(key, clearedCopy(element))
		}
		v.Set(own)
	}
}

func clearedCopy(v reflect.Value) reflect.Value {
	own := reflect.New(v.Type()).Elem()
	own.Set(v)
	clearAdded(own)
	return own
}

// clearingPlan says where the values of a type can have added fields.
type clearingPlan struct {
	needed       bool  // false: nowhere
	added, inner []int // the fields of a struct that are added, and those that can contain some
}

var clearingPlans sync.Map // by reflect.Type

func planOf(t reflect.Type) *clearingPlan {
	if known, ok := clearingPlans.Load(t); ok {
		return known.(*clearingPlan)
	}
	plan := &clearingPlan{needed: leadsToAdded(t, map[reflect.Type]bool{})}
	for _, f := range settableFields(t) {
		if slices.Contains(addedFields[t], f.Name) {
			plan.added = append(plan.added, f.Index[0])
		} else if leadsToAdded(f.Type, map[reflect.Type]bool{}) {
			plan.inner = append(plan.inner, f.Index[0])
		}
	}
	clearingPlans.Store(t, plan)
	return plan
}

// leadsToAdded tells whether a value of a type can contain an added field. Types may contain themselves.
func leadsToAdded(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Interface:
		return true
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return leadsToAdded(t.Elem(), seen)
	}
	return addedFields[t] != nil ||
		slices.ContainsFunc(settableFields(t), func(f reflect.StructField) bool { return leadsToAdded(f.Type, seen) })
}

// settableFields are those of a struct that JSON shows and that reflection can change. It cannot replace an embedded
// pointer to an unexported type, so such a type must not lead to added fields.
func settableFields(t reflect.Type) (fields []reflect.StructField) {
	if t.Kind() != reflect.Struct {
		return nil
	}
	for i := range t.NumField() {
		f := t.Field(i)
		if f.Tag.Get("json") != "-" && (f.IsExported() || f.Anonymous && f.Type.Kind() == reflect.Struct) {
			fields = append(fields, f)
		}
	}
	return fields
}
