package entry

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"concord/internal/text/pattern"
)

// checkExpressions tells which regular expression in an entry the proxies cannot read. Envoy refuses a whole
// configuration for one of them, and would go on with the old one.
func checkExpressions(e Entry) error {
	if _, router := e.(*ServiceRouter); router { // servers took any there once, and proxies can do without a route
		return nil
	}
	return Expressions(e)
}

// Expressions tells which regular expression in an entry of any kind the proxies cannot read.
func Expressions(e Entry) error { return unreadable(reflect.ValueOf(e), "") }

// Readable tells whether proxies can read all regular expressions in an entry, or in a part of one.
func Readable(part any) bool { return unreadable(reflect.ValueOf(part), "") == nil }

// unreadable looks for expressions in all fields that are named after them, so that no kind of entry is forgotten.
func unreadable(v reflect.Value, at string) error {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return unreadable(v.Elem(), at)
	case reflect.Slice:
		for i := range v.Len() {
			if err := unreadable(v.Index(i), fmt.Sprintf("%s[%d]", at, i)); err != nil {
				return err
			}
		}
	case reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, k := range keys {
			if err := unreadable(v.MapIndex(k), inside(at, k.String())); err != nil {
				return err
			}
		}
	case reflect.Struct:
		return unreadableField(v, at)
	case reflect.String:
		if strings.HasSuffix(strings.ToLower(at), "regex") {
			return readExpression(at, v.String())
		}
	}
	return nil
}

func unreadableField(v reflect.Value, at string) error {
	if form := v.FieldByName("Match"); form.Kind() == reflect.String && form.String() == "regex" {
		return readExpression(inside(at, "Value"), v.FieldByName("Value").String())
	}
	for i := range v.NumField() {
		field := v.Type().Field(i)
		if !field.IsExported() || field.Anonymous {
			continue
		}
		if err := unreadable(v.Field(i), inside(at, field.Name)); err != nil {
			return err
		}
	}
	return nil
}

func inside(at, name string) string { return strings.TrimPrefix(at+"."+name, ".") }

func readExpression(at, expression string) error {
	if _, err := pattern.Whole(expression, false); err != nil {
		return fmt.Errorf("%s: proxies cannot read the expression %q: %w", at, expression, err)
	}
	return nil
}

// Strict is the permission itself if proxies can read it. Otherwise it is one that denies all requests that the rest of
// its form fits.
func (p *Permission) Strict() *Permission {
	if p == nil || p.HTTP == nil || Readable(p.HTTP) {
		return p
	}
	rest := *p.HTTP
	if readExpression("", rest.PathRegex) != nil {
		rest.PathRegex = ""
	}
	rest.Header = slices.DeleteFunc(slices.Clone(rest.Header), func(h HeaderPermission) bool { return !Readable(h) })
	return &Permission{Action: "deny", HTTP: &rest}
}
