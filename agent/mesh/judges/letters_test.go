package judges

import (
	"slices"
	"testing"
	"unicode/utf8"

	"concord/catalog/entry"
)

// letters are traps with letters of several bytes, and with bytes that are no UTF-8.
func letters() (all []trap) {
	type form = entry.HeaderPermission
	for _, c := range []struct {
		form
		fitting, others []string
	}{
		{form{Exact: "gäst", IgnoreCase: true}, of("gäst", "GÄST", "gäſt"), of("gast", "göst", "g\xe4st")},
		{form{Prefix: "gä", IgnoreCase: true}, of("GÄST", "GÄ1\xb0"), of("GÖST")},
		{form{Suffix: "äst", IgnoreCase: true}, of("GÄST", "\xffÄst"), of("GÖST")},
		{form{Contains: "äi", IgnoreCase: true}, of("GÄIST", "GÄİST"), of("GÖIST")},
		{form{Regex: "g[äö]st"}, of("gäst", "göst"), of("güst", "g\xc3st", "gÃ¤st")},
		{form{Regex: "g.st"}, of("gast", "gäst", "g€st", "g😀st", "g\xe4st"), of("gääst", "gst", "g\xe2\x82st")},
		{form{Regex: "g..st"}, of("gääst", "g\xe4äst"), of("gäst", "g€st")},
		{form{Regex: "g[^ä]+"}, of("gö", "g\xe4"), of("gä", "göä")},
		{form{Regex: "gä?s+t"}, of("gst", "gäst"), of("g\xc3st")},
		{form{Regex: `\p{Lu}+`}, of("GÄST", "ГОСТЬ"), of("Gäst")},
		{form{Regex: `g\x{100}?\401*st`}, of("gst", "gĀāāst"), of("gast", "g\xc4st")},
		{form{Regex: `g[\xe4-\x{17f}-_]st`}, of("gäst", "gőst", "g-st"), of("gast", "gÄst", "g€st")},
		{form{Regex: `g[^\x{100}\x{d800}-\x{dfff}]`}, of("ga", "gā"), of("gĀ")},
		{form{Regex: `g[!-\x{10ffff}]+`}, of("gä", "g\xff"), of("g", "g ä")},
		{form{Regex: "g.+"}, of("gä", "g\xb0"), of("g")},
	} {
		inverted, among := c.form, of("x, "+c.fitting[0], "\xb0, "+c.fitting[1], "x\nX-Role: "+c.fitting[1])
		inverted.Invert = true
		all = append(all, headerTrap("deny", "X-Role", c.form, c.others[:1], slices.Concat(c.fitting, among)),
			headerTrap("allow", "X-Role", inverted, c.others[:1], slices.Concat(c.fitting, among)),
			headerTrap("allow", "X-Role", c.form, c.fitting, append(c.others, among[2])),
			headerTrap("deny", "X-Role", inverted, c.fitting, append(c.others, among[2])))
	}
	for _, expression := range of("/g.st", "/g[äö]st", "(?i)/GÄST", `/g.st\b`, `/g[ä-\x{100}]st`) {
		all = append(all, trap{"the path " + expression, permit(true, &entry.Permission{Action: "deny",
			HTTP: &entry.HTTPPermission{PathRegex: expression}}), of("/guest"), of("/gäst", "/g%C3%A4st")})
	}
	for _, action := range of("allow", "deny") { // with "\b", Envoy gets the expression itself
		good, bad := of("/gst", "/gast"), of("/guest")
		if action == "deny" {
			good, bad = bad, good
		}
		all = append(all, trap{action + " a path with escapes", permit(action == "deny", &entry.Permission{Action: action,
			HTTP: &entry.HTTPPermission{PathRegex: `/g\x{100}?[a\x{101}]?st\b`}}), good, bad})
	}
	all = append(all, foldings()...)
	return append(all, headerTrap("deny", "X-Role", form{Regex: "(?i)k[iİ]osk"}, of("kiösk"), of("KIOSK", "\u212aİoſk")),
		headerTrap("deny", "X-Role", form{Regex: "g..st"}, of("gäst", "20\xb0C"),
			of("g\xb0äst", "g\xe2\x82st", "g\xe0\x80st", "gä\xa4st")))
}

// foldings are traps for texts in ASCII that ignore case, where a service may take "ſ" for "s", the Kelvin sign for "k"
// and "İ" or "ı" for "i".
func foldings() (all []trap) {
	type form = entry.HeaderPermission
	for _, c := range []struct {
		form
		fitting []string
	}{
		{form{Exact: "guest"}, of("GUEST", "gueſt", "x, gueſt", "x\nX-Role: GUEſT")},
		{form{Exact: "KEY"}, of("key", "\u212aey")},
		{form{Exact: "(?i:ADMIN)"}, of("(?I:admin)", "(?İ:admİn)", "x, (?i:admın)")},
		{form{Exact: "kırmızı"}, of("KIRMIZI", "kirmizi")},
		{form{Exact: "guest,key"}, of("Guest,Key", "gueſt,key", "\u212aey\nX-Role: gueſt")},
		{form{Prefix: "guest"}, of("Guest1", "gueſt1", "x, gueſt1")},
		{form{Suffix: "admin"}, of("1Admin", "1admİn")},
		{form{Contains: "kiosk"}, of("1KIOSK1", "1\u212aİoſk1", "\xb0kioſk")},
	} {
		c.IgnoreCase = true
		inverted, others := c.form, of("other", "ſ", "gäst")
		inverted.Invert = true
		all = append(all, headerTrap("deny", "X-Role", c.form, others, c.fitting),
			headerTrap("allow", "X-Role", inverted, others, c.fitting))
	}
	return all
}

func TestLetters(t *testing.T) {
	t.Parallel()
	h := newHall(t)
	huge := entry.HeaderPermission{Regex: `\pL{1,1000}`} // too large for an exact spelling, and for a reader of UTF-8
	h.spring(t, append(letters(), headerTrap("deny", "X-Role", huge, of("1", "ä1"), of("guest", "gäst"))))
}

// The same rules hold in an Envoy that reads UTF-8. None of its expressions fits invalid bytes.
func TestLettersInUTF8(t *testing.T) {
	t.Parallel()
	h, traps := newHall(t), letters()
	if h.envoy != nil {
		h.envoy.utf8 = true
	}
	invalid := func(lines string) bool { return !utf8.ValidString(lines) }
	for i, one := range traps {
		traps[i].good = slices.DeleteFunc(one.good, invalid)
		traps[i].bad = slices.DeleteFunc(one.bad, invalid)
	}
	text := entry.HeaderPermission{Contains: "guest", IgnoreCase: true} // a text needs no expression
	h.spring(t, append(traps, headerTrap("deny", "X-Role", text, of("other"), of("\xffGuest"))))
}
