package config

import (
	"fmt"
	"reflect"
)

// Override is a setting of a file that has no effect, because a flag gives it another value.
type Override struct {
	Key   string
	Place string // as "file:line"
	Flag  string // with its value, unless that may be a secret
}

// Overrides lists the settings of files that flags override. The operator may not know the flags of a unit.
func (r Runtime) Overrides() []Override {
	return overrides(r.sources, func(s source) bool { return s.isFile })
}

// overrides lists the settings of one kind of source that a later source of another kind overrides.
func overrides(sources []source, ofKind func(source) bool) (all []Override) {
	for _, name := range names {
		k := keys[name]
		if k.to == nil {
			continue
		}
		var loser, last source
		for _, s := range sources {
			if v := find(s.values, name); v != nil && !k.unset(v) {
				if last = s; ofKind(s) {
					loser = s
				}
			}
		}
		if ofKind(last) || !ofKind(loser) {
			continue
		}
		written, _ := k.decode(find(loser.values, name))
		used, _ := k.decode(find(last.values, name))
		if replaces(used, written) {
			all = append(all, Override{Key: name, Place: loser.at(name), Flag: k.flagIn(last, used)})
		}
	}
	return all
}

// flagIn is the flag by which a source has set the key.
func (k key) flagIn(s source, value any) string {
	switch {
	case s.isHCLFlag():
		return "-hcl"
	case k.shown == "" || reflect.ValueOf(value).Kind() == reflect.Map:
		return "-" + k.flag
	}
	return fmt.Sprintf("-%s=%v", k.flag, value)
}

// replaces tells whether merge loses a part of the earlier value.
func replaces(later, earlier any) bool {
	l, e := reflect.ValueOf(later), reflect.ValueOf(earlier)
	switch {
	case l.Kind() == reflect.Slice:
		return false
	case l.Kind() == reflect.Map && e.Kind() == reflect.Map:
		for name, v := range l.Seq2() {
			if old := e.MapIndex(name); old.IsValid() && replaces(v.Interface(), old.Interface()) {
				return true
			}
		}
		return false
	}
	return !reflect.DeepEqual(later, earlier)
}
