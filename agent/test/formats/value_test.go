package formats

import (
	"encoding"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"concord/catalog/acl"
)

// describe lists the fields of a value that are set, one a line. So a later field changes nothing.
func describe(v any) string {
	var b strings.Builder
	describeValue(&b, "", reflect.ValueOf(v))
	return b.String()
}

func describeValue(b *strings.Builder, at string, v reflect.Value) {
	line := func(text any) {
		if at != "" {
			fmt.Fprintf(b, "%s = ", strings.TrimPrefix(at, "."))
		}
		fmt.Fprintln(b, text)
	}
	switch {
	case v.IsZero(), v.Kind() == reflect.Func: // no file stores a function
	case v.Type() == reflect.TypeFor[time.Duration]():
		line(v.Interface())
	case v.Type().Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		line(v.Interface())
	case v.Type() == reflect.TypeFor[*acl.Rules]():
		line(fmt.Sprintf("%q", v.Interface()))
	case v.Kind() == reflect.Interface:
		v = v.Elem()
		line(strings.NewReplacer("*", "", "catalog.", "").Replace(v.Type().String()))
		describeValue(b, at, v)
	case v.Kind() == reflect.Pointer:
		if v.Elem().IsZero() && at != "" {
			line("{}")
		}
		describeValue(b, at, v.Elem())
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); embedded(f) {
				describeValue(b, at, v.Field(i))
			} else if f.IsExported() {
				describeValue(b, at+"."+f.Name, v.Field(i))
			}
		}
	case v.Kind() == reflect.String, v.Type() == reflect.TypeFor[[]byte]():
		line(fmt.Sprintf("%q", v.Interface()))
	case v.Kind() == reflect.Slice || v.Kind() == reflect.Array:
		if v.Len() == 0 {
			line("[]")
		}
		for i := range v.Len() {
			describeElement(b, fmt.Sprintf("%s[%d]", at, i), v.Index(i))
		}
	case v.Kind() == reflect.Map:
		if v.Len() == 0 {
			line("{}")
		}
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, k := range keys {
			describeElement(b, fmt.Sprintf("%s[%q]", at, k.String()), v.MapIndex(k))
		}
	default:
		line(v.Interface())
	}
}

// embedded tells whether a field is a pointer to rare fields: they count as the value's own.
func embedded(f reflect.StructField) bool { return f.Anonymous && f.Type.Kind() == reflect.Pointer }

// describeElement tells of an element even if nothing of it is set.
func describeElement(b *strings.Builder, at string, v reflect.Value) {
	if v.IsZero() {
		fmt.Fprintf(b, "%s is empty\n", strings.TrimPrefix(at, "."))
	}
	describeValue(b, at, v)
}

// filled sets all empty fields of v, including nested ones, and returns v. It leaves interfaces alone, and the fields
// named in but.
func filled[T any](v *T, but ...string) *T {
	f := filler{but: but}
	f.fill("value", reflect.ValueOf(v).Elem())
	return v
}

type filler struct {
	n   uint64
	but []string
}

// example is a value of a type whose fields nobody else may set; nil: it is none of them.
func (f *filler) example(name string, t reflect.Type) any {
	switch t {
	case reflect.TypeFor[netip.AddrPort]():
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(f.n)}), 8301)
	case reflect.TypeFor[time.Time]():
		return time.Unix(1<<30, int64(f.n)).UTC()
	case reflect.TypeFor[*acl.Rules]():
		return acl.FindTemplate(acl.ServiceTemplate).Rules(fmt.Sprint(name, " ", f.n))
	}
	return nil
}

func (f *filler) fill(name string, v reflect.Value) {
	if slices.Contains(f.but, name) {
		return
	}
	example := f.example(name, v.Type())
	if v.Kind() == reflect.Struct && example == nil {
		for i := range v.NumField() {
			if field := v.Type().Field(i); !field.IsExported() && !field.Anonymous { // it is in no message
				continue
			}
			if embedded(v.Type().Field(i)) && v.Field(i).IsNil() {
				v.Field(i).Set(reflect.New(v.Type().Field(i).Type.Elem()))
			}
			f.fill(v.Type().Field(i).Name, v.Field(i))
		}
		return
	}
	if !v.IsZero() {
		if v.Kind() == reflect.Interface {
			v = v.Elem()
		}
		if v.Kind() == reflect.Pointer && !v.IsNil() {
			f.fill(name, v.Elem())
		}
		return
	}
	if f.n++; example != nil {
		v.Set(reflect.ValueOf(f.example(name, v.Type())))
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(fmt.Sprintf("%s %d", name, f.n))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Uint8:
		v.SetUint(1)
	case reflect.Uint, reflect.Uint32, reflect.Uint64:
		v.SetUint(f.n << (f.n % 4 * 8)) // of one to four bytes
	case reflect.Int, reflect.Int64:
		v.SetInt(int64(f.n << (f.n % 4 * 8)))
	case reflect.Float64:
		v.SetFloat(float64(f.n) / 8)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(name, v.Elem())
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes(fmt.Appendf(nil, "%s %d", name, f.n))
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		f.fill(name, v.Index(0))
	case reflect.Array:
		for i := range v.Len() {
			f.fill(name, v.Index(i))
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range 2 {
			element := reflect.New(v.Type().Elem()).Elem()
			f.fill(name, element)
			v.SetMapIndex(reflect.ValueOf(fmt.Sprintf("%s key %d", name, f.n)).Convert(v.Type().Key()), element)
		}
	}
}
