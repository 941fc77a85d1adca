package raftfsm

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"
)

// marshal is json.Marshal, but it fails where that would silently drop or change a part of the value.
func marshal(v reflect.Value) ([]byte, error) {
	data, err := json.Marshal(v.Interface()) // it comes first because it refuses cycles
	if err != nil {
		return nil, err
	}
	if why := loss(v); why != "" {
		return nil, errors.New(why)
	}
	return data, nil
}

// loss says what JSON would lose of a value, or returns "". Of several losses it names the greatest text, because the
// first would depend on the order of a map, and servers compare their results.
func loss(v reflect.Value) (why string) {
	if !v.IsValid() || encodesItself(v) {
		return ""
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return loss(v.Elem())
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return "JSON would change a string that is not UTF-8"
		}
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			for _, element := range v.Seq2() {
				why = max(why, loss(element))
			}
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			why = max(why, loss(key), loss(element))
		}
	case reflect.Struct:
		for field, element := range v.Fields() {
			why = max(why, fieldLoss(field, element))
		}
	}
	return why
}

// fieldLoss refuses a field by its declaration, even if it is zero now. So the first call in a test shows the problem,
// instead of the first failure in production.
func fieldLoss(field reflect.StructField, v reflect.Value) string {
	embedsStruct := field.Anonymous && v.Kind() == reflect.Struct
	switch {
	case field.Tag.Get("json") == "-":
		return ""
	case !field.IsExported() && !embedsStruct:
		return fmt.Sprintf("JSON would drop the unexported field %s", field.Name)
	case v.Kind() == reflect.Interface && field.Type.NumMethod() > 0:
		return fmt.Sprintf("JSON cannot decode the field %s, which has the interface type %v", field.Name, field.Type)
	}
	return loss(v)
}

func encodesItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() && v.Kind() != reflect.Pointer {
		t = reflect.PointerTo(t)
	}
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}
