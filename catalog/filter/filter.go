// Package filter is the language of the parameter filter
// (https://developer.hashicorp.com/consul/api-docs/features/filtering). Strangers send expressions, so the time to
// compile one for a type grows only with its length.
package filter

import (
	"fmt"
	"reflect"
	"strings"
)

// MaxSize is how long an expression may be, in bytes.
const MaxSize = 8 << 10

// Filter chooses elements of a list or map.
type Filter struct {
	wanted matcher
	// Run carries out the work of each Apply, for a caller that measures it; nil: nobody does.
	Run func(work func())
}

// matcher decides about a value of the type that it was compiled for.
type matcher func(reflect.Value) bool

// Compile compiles an expression about values of a type. For nil it reads the expression, and does no more.
func Compile(expression string, about reflect.Type) (*Filter, error) {
	return compile(&parser{text: expression, about: about})
}

func compile(p *parser) (*Filter, error) {
	if len(p.text) > MaxSize {
		return nil, fmt.Errorf("the filter has %d bytes, the limit is %d", len(p.text), MaxSize)
	}
	wanted, err := p.or()
	if err != nil {
		return nil, err
	}
	p.could(theEnd)
	if p.blanks(); p.at < len(p.text) {
		p.could(theEnd)
		return nil, p.unexpected()
	}
	return &Filter{wanted: wanted}, nil
}

// Check tells why no type could have a filter with that expression. It does not know which selectors there will be.
func Check(expression string) error {
	_, err := Compile(expression, nil)
	return err
}

// Apply returns the chosen elements of a slice or map in a new one. A nil filter chooses all.
func (f *Filter) Apply(all any) any {
	if f == nil {
		return all
	}
	if f.Run == nil {
		return f.choose(all)
	}
	var chosen any
	f.Run(func() { chosen = f.choose(all) })
	return chosen
}

func (f *Filter) choose(all any) any {
	from := reflect.ValueOf(all)
	if from.Kind() == reflect.Map {
		to := reflect.MakeMap(from.Type())
		for i := from.MapRange(); i.Next(); {
			if f.wanted(i.Value()) {
				to.SetMapIndex(i.Key(), i.Value())
			}
		}
		return to.Interface()
	}
	to := reflect.MakeSlice(from.Type(), 0, from.Len())
	for i := range from.Len() {
		if f.wanted(from.Index(i)) {
			to = reflect.Append(to, from.Index(i))
		}
	}
	return to.Interface()
}

// operator is the question of a comparison. Not asks the contrary for each single value. So for a list, one different
// value is enough.
type operator struct {
	kind     string
	not      bool
	reversed bool // of "contains", which is "in" with the selector first
}

const (
	equal   = "Equal"
	in      = "In"
	empty   = "Empty"
	matches = "Matches"
)

// String is the operator's name in errors.
func (o operator) String() string {
	switch {
	case o.kind == empty && o.not:
		return "Is Not Empty"
	case o.kind == empty:
		return "Is Empty"
	case o.not:
		return "Not " + o.kind
	}
	return o.kind
}

// absent is the answer for a key that a map does not have. It matches every comparison, as in Consul.
func (o operator) absent() bool {
	switch o.kind {
	case matches:
		return true
	case empty:
		return !o.not
	}
	return o.not
}

// comparison compares the value of a selector with a text.
type comparison struct {
	operator
	selector []string
	text     string
	last     *unfolded
	rights   *Rights // nil: the expression gives none
	contrary bool    // the expression turns the answer round
}

// compile follows the selector from its part at on into a type.
func (c *comparison) compile(t reflect.Type, at int) (matcher, error) {
	if t.Kind() == reflect.Pointer {
		inner, err := c.compile(t.Elem(), at)
		return func(v reflect.Value) bool {
			if v.IsNil() {
				return c.missing(t)
			}
			return inner(v.Elem())
		}, err
	}
	if at == len(c.selector) {
		return c.end(t)
	}
	if folded, ok := reflect.Zero(t).Interface().(Folded); ok {
		inner, err := c.compile(reflect.TypeOf(folded.Unfold()), at)
		return func(v reflect.Value) bool { return inner(c.last.of(v.Interface().(Folded))) }, err
	}
	switch t.Kind() {
	case reflect.Struct:
		if f, ok := named(t, c.selector[at]); ok && selectable(t, f) {
			inner, err := c.compile(f.Type, at+1)
			return func(v reflect.Value) bool { return inner(v.FieldByIndex(f.Index)) }, err
		}
	case reflect.Map:
		inner, err := c.compile(t.Elem(), at+1)
		key := reflect.ValueOf(c.selector[at])
		c.asks(c.selector[:at+1], c.missing(t.Elem()))
		return func(v reflect.Value) bool {
			if e := v.MapIndex(key); e.IsValid() {
				return inner(e)
			}
			return c.unknown()
		}, err
	case reflect.Slice:
		inner, err := c.compile(t.Elem(), at)
		return anyOf(inner), err
	}
	return nil, fmt.Errorf("Selector %q is not valid", strings.Join(c.selector[:at+1], "."))
}

// Folded is a type that keeps its fields in another form. Unfold returns them as a struct.
type Folded interface{ Unfold() any }

// unfolded is the last value that was unfolded. All comparisons of an expression ask about the same one in turn.
type unfolded struct {
	from Folded
	to   reflect.Value
}

func (u *unfolded) of(f Folded) reflect.Value {
	if u.from != f {
		u.from, u.to = f, reflect.ValueOf(f.Unfold())
	}
	return u.to
}

// named finds a field by its name in selectors: that of its tag, if it has one.
func named(t reflect.Type, name string) (reflect.StructField, bool) {
	for i := range t.NumField() {
		if t.Field(i).Tag.Get("bexpr") == name {
			return t.Field(i), true
		}
	}
	f, ok := t.FieldByName(name)
	return f, ok && f.Tag.Get("bexpr") == ""
}

// selectable tells whether a field of t can be selected. It may be in an embedded struct.
func selectable(t reflect.Type, f reflect.StructField) bool {
	for i := range f.Index {
		if t.FieldByIndex(f.Index[:i+1]).Tag.Get("bexpr") == "-" {
			return false
		}
	}
	return f.IsExported()
}

func anyOf(one matcher) matcher {
	return func(v reflect.Value) bool {
		for i := range v.Len() {
			if one(v.Index(i)) {
				return true
			}
		}
		return false
	}
}
