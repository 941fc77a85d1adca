package config

import (
	"cmp"
	"fmt"
	"reflect"
)

// zero says what a key means that is written as 0, 0s or "". Templates write these for variables that are not set.
type zero uint8

const (
	literal     zero = iota // the value counts as it is, or is refused as in Consul
	usual                   // it means the default, as in Consul
	unsupported             // Consul starts with it, but Concord cannot do what it says: the default, and a warning
)

// take sets a key to its written value. The key has its default.
func (b *builder) take(k key, written any) {
	value := reflect.ValueOf(k.to).Elem()
	def := reflect.ValueOf(value.Interface())
	if b.set(k, written); k.zero == literal || !value.IsZero() {
		return
	}
	value.Set(def)
	if k.zero == unsupported {
		b.warn("%s cannot be %s: this agent uses the default, %v", k.name, cmp.Or(fmt.Sprint(written), "empty"), k.plain())
	}
}
