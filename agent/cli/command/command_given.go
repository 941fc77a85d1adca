package command

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A flag without an effect is refused if the command would do more, or something else, than the user has asked for. Any
// other such flag gets a warning.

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

// needs refuses a flag that restricts a write, but only together with one of some switches. A script that sets a switch
// to false has made its choice.
func (c *call) needs(name string, switches ...string) error {
	if !c.gave(name) || slices.ContainsFunc(switches, c.gave) {
		return nil
	}
	return fmt.Errorf("Cannot specify -%s without -%s!", name, strings.Join(switches, " or -"))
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

// lateFlag finds a flag behind an argument that the verb ignores. Parsing has stopped before it. Its value may be a secret.
func lateFlag(fs *flag.FlagSet) error {
	for _, arg := range fs.Args() {
		name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		if strings.HasPrefix(arg, "-") && fs.Lookup(name) != nil {
			return fmt.Errorf("Cannot specify -%s after an argument: remove that argument, or put it into the quotes of "+
				"the value before it", name)
		}
	}
	return nil
}
