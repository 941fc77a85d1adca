package arguments

import (
	"flag"
	"fmt"
	"slices"

	"concord/internal/text/escape"
)

// Warn prints a warning to the output of fs, which is standard error by default.
func Warn(fs *flag.FlagSet, text string) {
	fmt.Fprintf(fs.Output(), "%s: warning: %s\n", fs.Name(), escape.Controls(text, ""))
}

// Ignore warns that the named flags have no effect, if the command line has them. why ends the sentence, as in "with
// -list". The flags get their defaults back, so that the command runs as it would without them. They are not refused,
// because scripts pass the same flags to each mode of a command.
func Ignore(fs *flag.FlagSet, why string, names ...string) {
	fs.Visit(func(f *flag.Flag) {
		if !slices.Contains(names, f.Name) {
			return
		}
		Warn(fs, "-"+f.Name+" has no effect "+why)
		if f.Value.String() != f.DefValue {
			if l, addsUp := f.Value.(*list); addsUp {
				l.values = nil
			}
			_ = f.Value.Set(f.DefValue) // a flag accepts its own default
		}
	})
}

// Only ignores all flags but that of a mode, such as "-replay", and the heeded ones. So a new flag causes a warning
// until its command says where it has an effect.
func Only(fs *flag.FlagSet, mode string, heeded ...string) {
	fs.Visit(func(f *flag.Flag) {
		if "-"+f.Name != mode && !slices.Contains(heeded, f.Name) {
			Ignore(fs, "with "+mode, f.Name)
		}
	})
}
