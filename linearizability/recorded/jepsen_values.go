package recorded

import (
	"slices"
	"strings"

	"concord/internal/text/typo"
	lin "concord/linearizability"
)

// value is what an operation wrote or read. A completion may fill in what its invocation left nil, but not change it.
func (j *jepsenReader) value(c *call) (form, error) {
	asked, told := c.begin.get(":value"), c.end.get(":value")
	if asked.hasDecimal() || told.hasDecimal() {
		j.remark("Unlike in Clojure, 1.0 equals 1", c.end.source())
	}
	f := c.begin.f()
	reads := f == "read" || f == "get"
	if c.outcome != lin.Done {
		// In place of a value there may be an error, such as :timed-out.
		usable := told.open == 0 && !strings.HasPrefix(told.text, ":") && !told.isString() || told.isPair() && c.keyed()
		if value, agree := filled(asked, told); agree && usable && (f == "write" || f == "add") {
			return value, nil
		}
		return asked, nil
	}
	if key := c.end.get(":key"); !key.isNil() && j.model.name == "key" && key.String() != c.begin.get(":key").String() {
		return told, c.contradiction(":key")
	}
	if told.line == 0 {
		if err := j.withoutValue(c, reads || asked.hasRead() || f == "write" && asked.isNil()); err != nil {
			return told, err
		}
	}
	value, agree := filled(asked, told)
	switch {
	case reads, !agree && j.model.name == "lock": // their invocations promise nothing
		return told, nil
	case !agree:
		return told, c.contradiction(":value")
	}
	return value, nil
}

func (c *call) contradiction(field string) error {
	return c.end.wrong(field, "%s contradicts the %s of line %d: repeat it, or invoke with nil if it is known only later",
		brief(c.end.get(field).String()), brief(c.begin.get(field).String()), c.begin.line)
}

// withoutValue refuses an :ok that lacks a :value if that looks like damage. Jepsen writes a nil out. Another program
// may leave it out, but then does so in the invocation too, and has no answer in another field.
func (j *jepsenReader) withoutValue(c *call, needed bool) error {
	omitsNil := c.begin.get(":value").line == 0 && j.Format != jepsenLog
	for field := range slices.Chunk(c.end.items, 2) {
		name := field[0].text
		if len(name) <= len(":values") && name != ":value" && typo.Slip(name, ":value") {
			return c.end.wrong(name, "did you mean :value?")
		}
		omitsNil = omitsNil && (slices.Contains([]string{":type", ":time", ":index", ":node"}, name) ||
			field[1].String() == c.begin.get(name).String())
	}
	switch {
	case needed && !omitsNil:
		return c.end.wrong(":value", "is missing: is the line cut off? Write the value, also if it is nil (null in JSON)")
	case needed:
		j.remark("Answers without a :value count as nil", c.end.source())
	}
	return nil
}

// filled puts the parts of each value in place of the other's nils, and tells whether they agree in all else.
func filled(asked, told form) (_ form, agree bool) {
	switch {
	case told.isNil():
		return asked, true
	case asked.isNil():
		return told, true
	case !asked.isList() || !told.isList() || len(asked.items) != len(told.items):
		return told, asked.String() == told.String()
	}
	both := told
	both.items = slices.Clone(told.items)
	for i := range asked.items {
		if i == 2 && asked.isRead() {
			break
		}
		if both.items[i], agree = filled(asked.items[i], told.items[i]); !agree {
			return told, false
		}
	}
	return both, true
}

// isRead tells whether this is a step such as [:read :x 1].
func (f form) isRead() bool  { return len(f.items) == 3 && f.items[0].name() == "read" }
func (f form) hasRead() bool { return f.isRead() || slices.ContainsFunc(f.items, form.hasRead) }

func (f form) hasDecimal() bool { return f.decimal || slices.ContainsFunc(f.items, form.hasDecimal) }
