package command

import (
	"flag"
	"slices"
	"strings"
	"time"
)

// A flag that has no effect gets a warning and not an error, because released scripts may pass it.

// gave tells whether the user has set a flag, even to an empty value.
func (c *call) gave(name string) bool {
	return slices.ContainsFunc(c.given, func(f *flag.Flag) bool { return f.Name == name })
}

// ownFlags are the flags that the user has set, without those that find the agent.
func ownFlags(fs *flag.FlagSet) (given []*flag.Flag) {
	others := connection()
	fs.Visit(func(f *flag.Flag) {
		if others.Lookup(f.Name) == nil {
			given = append(given, f)
		}
	})
	return given
}

// warnOfIgnored names those of some flags that the user has set. why continues the sentence "-FLAG has no effect".
func (c *call) warnOfIgnored(why string, names ...string) {
	for _, name := range names {
		if c.gave(name) {
			c.ui.Warn("Warning: -" + name + " has no effect " + why + ".")
		}
	}
}

// warnOfEmpty names the empty flags of an update, except those that clear their field. As in Consul most do not, so
// that an unset variable in a script erases nothing.
func (c *call) warnOfEmpty(clearing ...string) {
	for _, f := range c.given {
		v, ok := f.Value.(flag.Getter)
		if ok && (v.Get() == "" || v.Get() == time.Duration(0)) && !slices.Contains(clearing, f.Name) {
			c.warnOfIgnored("when it is empty or zero, so the stored value stays", f.Name)
		}
	}
}

// warnOfLateFlags names the flags behind an argument that the verb ignores. Parsing has stopped before them. Their
// values may be secrets.
func (c *call) warnOfLateFlags(fs *flag.FlagSet) {
	for _, arg := range c.args {
		name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if strings.HasPrefix(arg, "-") && fs.Lookup(name) != nil {
			c.ui.Warn("Warning: -" + name + " has no effect after an argument: remove that argument.")
		}
	}
}
