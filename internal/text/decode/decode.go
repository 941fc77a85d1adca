// Package decode fills Go values with what parsers of JSON and HCL return. Its errors have the words of Consul, which
// the library has changed since its first version.
package decode

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-viper/mapstructure/v2"

	"concord/internal/text/spelling"
)

// Hook changes a value before it is read into one of the type to.
type Hook = func(from, to reflect.Type, v any) (any, error)

// Options say how to read. With none, each value must have the type of its field.
type Options struct {
	Weak        bool // "12" is a number, and one value is a list of it
	AnySpelling bool // keys are compared by SameKey
	Flat        bool // the fields of embedded structs stand among the others
	OnlyKnown   bool // a key without a field is an error
	Hooks       []Hook
}

// Keys are the paths of the keys that had a field, and of the others in order.
type Keys struct{ Known, Unknown []string }

// Into reads a value into what to points at. The error about a struct, list or map is a Problems.
func (o Options) Into(to, from any) (Keys, error) {
	var found mapstructure.Metadata
	c := mapstructure.DecoderConfig{Result: to, Metadata: &found, WeaklyTypedInput: o.Weak, Squash: o.Flat,
		ErrorUnused: o.OnlyKnown, DecodeHook: o.hook}
	if o.AnySpelling {
		c.MatchName = SameKey
	}
	d, err := mapstructure.NewDecoder(&c)
	if err != nil {
		return Keys{}, err
	}
	err = d.Decode(from)
	slices.Sort(found.Unused)
	keys := Keys{found.Keys, found.Unused}
	if err == nil {
		return keys, nil
	}
	all := problems(err, reflect.TypeOf(to).Elem())
	if _, single := err.(*mapstructure.DecodeError); single {
		return keys, errors.New(all[0])
	}
	return keys, all
}

// SameKey tells whether a key means a field, whichever way it is spelt: MeshGateway or mesh_gateway.
func SameKey(key, field string) bool {
	return spelling.Key(key) == spelling.Key(field)
}

// Durations is the Hook that reads texts such as "5s".
func Durations(_, to reflect.Type, v any) (any, error) {
	if text, ok := v.(string); ok && to == reflect.TypeFor[time.Duration]() {
		return time.ParseDuration(text)
	}
	return v, nil
}

// refusal is the error of a Hook.
type refusal struct{ error }

func (o Options) hook(_, to reflect.Type, v any) (_ any, err error) {
	for _, h := range o.Hooks {
		if v == nil {
			break
		}
		if v, err = h(reflect.TypeOf(v), to, v); err != nil {
			return nil, refusal{err}
		}
	}
	return v, nil
}

// Problems has a text for each wrong value.
type Problems []string

func (p Problems) Error() string {
	return fmt.Sprintf("%d error(s) decoding:\n\n* %s", len(p), strings.Join(slices.Sorted(slices.Values(p)), "\n* "))
}

func problems(err error, root reflect.Type) (all Problems) {
	switch err := err.(type) {
	case *mapstructure.DecodeError:
		if err.Name() == root.String() { // so the library calls the whole, if it has unknown keys
			return Problems{words("", err.Unwrap())}
		}
		return Problems{words(err.Name(), err.Unwrap())}
	case interface{ Unwrap() []error }:
		for _, one := range err.Unwrap() {
			all = append(all, problems(one, root)...)
		}
		return all
	case interface{ Unwrap() error }:
		return problems(err.Unwrap(), root)
	}
	return Problems{err.Error()}
}

// words says what is wrong with the value at a path.
func words(path string, err error) string {
	switch err := err.(type) {
	case refusal:
		return fmt.Sprintf("error decoding '%s': %v", path, err)
	case *mapstructure.UnconvertibleTypeError:
		if err.Expected.Kind() == reflect.Map {
			return fmt.Sprintf("'%s' expected a map, got '%s'", path, reflect.TypeOf(err.Value).Kind())
		}
		return fmt.Sprintf("'%s' %v, value: '%v'", path, err, err.Value)
	case *mapstructure.ParseError:
		if number := new(strconv.NumError); errors.As(err.Err, &number) {
			kind := strings.TrimRight(err.Expected.Kind().String(), "123468") // without its bits
			return fmt.Sprintf("cannot parse '%s' as %s: %v", path, kind, number)
		}
		return fmt.Sprintf("cannot parse '%s', %v", path, err.Err)
	}
	if kind, ok := strings.CutPrefix(err.Error(), "expected a map or struct, got "); ok {
		return fmt.Sprintf("'%s' expected a map, got '%s'", path, strings.Trim(kind, `"`))
	}
	if strings.HasPrefix(err.Error(), "source data must") {
		return fmt.Sprintf("'%s': %v", path, err)
	}
	return fmt.Sprintf("'%s' %v", path, err)
}
