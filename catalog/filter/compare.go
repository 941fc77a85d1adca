package filter

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"concord/internal/text/pattern"
)

// end compiles the comparison for the type that the selector leads to.
func (c *comparison) end(t reflect.Type) (matcher, error) {
	var test matcher
	var err error
	switch kind := t.Kind(); {
	case c.kind == empty && kind == reflect.Slice:
		test = func(v reflect.Value) bool { return v.Len() == 0 }
	case kind == reflect.Map && (c.kind == empty || c.kind == in):
		return c.keys(), nil
	case c.kind == in && kind == reflect.Slice:
		if test, err = c.equality(t.Elem()); test != nil {
			test = anyOf(test)
		}
	case c.kind == in && kind == reflect.String:
		test = func(v reflect.Value) bool { return strings.Contains(v.String(), c.text) }
	case c.kind == matches && kind == reflect.String:
		test, err = c.pattern()
	case c.kind == equal:
		test, err = c.equality(t)
	}
	if err != nil {
		return nil, err
	}
	if test == nil {
		return nil, fmt.Errorf("Invalid match operator %q for selector %q", c.operator, strings.Join(c.selector, "."))
	}
	return func(v reflect.Value) bool { return test(v) != c.not }, nil
}

func (c *comparison) pattern() (matcher, error) {
	re, err := pattern.Compile(c.text)
	if err != nil {
		return nil, fmt.Errorf("Failed to compile regular expression %q: %w", c.text, err)
	}
	return func(v reflect.Value) bool { return re.MatchString(v.String()) }, nil
}

// equality compares values of a simple type with the text; nil if the type is not simple.
func (c *comparison) equality(t reflect.Type) (test matcher, err error) {
	switch t.Kind() {
	case reflect.String:
		return func(v reflect.Value) bool { return v.String() == c.text }, nil
	case reflect.Bool:
		var want bool
		want, err = strconv.ParseBool(c.text)
		test = func(v reflect.Value) bool { return v.Bool() == want }
	case reflect.Int, reflect.Int64:
		var want int64
		want, err = strconv.ParseInt(c.text, 0, 64)
		test = func(v reflect.Value) bool { return v.Int() == want }
	case reflect.Uint8, reflect.Uint16, reflect.Uint64:
		var want uint64
		want, err = strconv.ParseUint(c.text, 0, 64)
		test = func(v reflect.Value) bool { return v.Uint() == want }
	}
	if err != nil {
		return nil, fmt.Errorf("Failed to coerce value %q for selector %q: %w", c.text, strings.Join(c.selector, "."), err)
	}
	return test, nil
}
