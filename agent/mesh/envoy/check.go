package envoy

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"concord/catalog/entry"
)

// Check tells which field of a configuration entry no proxy could work with. An Envoy that refuses one resource also
// refuses all others that come with it, so such an entry would stop the proxies of many services.
func Check(e entry.Entry) error { return CheckUpdate(nil, e) }

// CheckUpdate is Check for an entry that replaces a stored one; nil: there is none. It lets pass the faults that the
// stored one has, too. An earlier release took that one, and proxies do without what is wrong in it.
func CheckUpdate(stored, e entry.Entry) error {
	if err := unusable(e); err != nil && (stored == nil || fmt.Sprint(unusable(stored)) != err.Error()) {
		return err
	}
	all := faults(e)
	found := slices.Clone(all)
	for _, old := range faults(stored) {
		if i := slices.Index(found, old); i >= 0 {
			found = slices.Delete(found, i, i+1)
		}
	}
	if len(found) == 0 {
		return nil
	}
	s := search{e: e, fault: found[0], times: count(all, found[0])}
	text := "proxies would refuse it: " + found[0]
	if at := s.within(reflect.ValueOf(e).Elem(), nil); at != "" { // else something is missing
		text = strings.TrimPrefix(at, ".") + ": " + text
	}
	return errors.New(text)
}

// unusable tells what is wrong with an entry, as far as that needs no trial.
func unusable(e entry.Entry) error {
	if m, ok := e.(*entry.Mesh); ok {
		return handshake(m.TLS)
	}
	return entry.Expressions(e)
}

// faults are all that is wrong with the trials of an entry.
func faults(e entry.Entry) (all []string) {
	if e == nil {
		return nil
	}
	d, ok := e.(*entry.ServiceDefaults)
	known := verdicts{}
	for _, p := range trials(e) {
		logs := &p.Registration.Config.AccessLogs
		logs.TextFormat, logs.JSONFormat = withoutExpressions(logs.TextFormat), withoutExpressions(logs.JSONFormat)
		b := &builder{Proxy: p, out: Resources{}, strict: true, anyProtocol: !ok || d.Protocol == ""}
		b.build()
		all = append(all, b.problems...)
		for _, byName := range b.out {
			for _, m := range byName {
				all = append(all, known.refusals(m)...)
			}
		}
	}
	slices.Sort(all)
	return all
}

func count(all []string, one string) (n int) {
	for _, s := range all {
		if s == one {
			n++
		}
	}
	return n
}

// search finds the field that a fault comes from: without it, the entry has the fault less often.
type search struct {
	e     entry.Entry
	fault string
	times int
}

func (s *search) helps() bool { return count(faults(s.e), s.fault) < s.times }

// within returns the way to the smallest part of a value that has the fault. set replaces the value.
func (s *search) within(v reflect.Value, set func(reflect.Value)) string {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return s.within(v.Elem(), set)
	case reflect.Struct:
		return s.withinFields(v)
	case reflect.Slice:
		return s.withinList(reflect.ValueOf(v.Interface()), set)
	case reflect.Map:
		for _, k := range v.MapKeys() {
			if !strings.Contains(s.fault, k.String()) { // without another key, the fault may only have another text
				continue
			}
			old := v.MapIndex(k)
			v.SetMapIndex(k, reflect.Value{})
			helps := s.helps()
			if v.SetMapIndex(k, old); helps {
				return fmt.Sprintf("[%q]", k) + s.within(old, func(next reflect.Value) { v.SetMapIndex(k, next) })
			}
		}
	}
	return ""
}

// withinFields looks at the fields with parts of their own first, and at switches last. A fault in one of them may also
// end without a field beside it, such as the name of what it belongs to.
func (s *search) withinFields(v reflect.Value) string {
	rank := func(k reflect.Kind) int {
		switch k {
		case reflect.Struct, reflect.Pointer, reflect.Slice, reflect.Map:
			return 0
		case reflect.Bool:
			return 2
		}
		return 1
	}
	for turn := range 3 {
		for i := range v.NumField() {
			f, name := v.Field(i), v.Type().Field(i).Name
			mentioned := name == "Name" && strings.Contains(s.fault, f.String()) // the fault is not in the name itself
			if f.IsZero() || name == "Head" || rank(f.Kind()) != turn || mentioned {
				continue
			}
			old := reflect.ValueOf(f.Interface())
			f.SetZero()
			helps := s.helps()
			if f.Set(old); helps {
				return "." + name + s.within(f, f.Set)
			}
		}
	}
	return ""
}

// withinList halves the list until one element is left that the fault needs.
func (s *search) withinList(all reflect.Value, set func(reflect.Value)) string {
	low, high := 0, all.Len()
	without := func(from, to int) bool {
		set(reflect.AppendSlice(all.Slice3(0, from, from), all.Slice(to, all.Len())))
		defer set(all)
		return s.helps()
	}
	for high-low > 1 {
		switch middle := (low + high) / 2; {
		case without(low, middle):
			high = middle
		case without(middle, high):
			low = middle
		default:
			return ""
		}
	}
	if high == low || !without(low, high) {
		return ""
	}
	return fmt.Sprintf("[%d]", low) + s.within(all.Index(low), all.Index(low).Set)
}
