package invariant

import (
	"fmt"
	"runtime"
	"strings"
)

// Place names the innermost calls of the panic that is under way. A deferred function must call it. The result is one
// line, so that it fits into an error.
func Place() string {
	const shown = 3
	calls := make([]uintptr, 64)
	frames := runtime.CallersFrames(calls[:runtime.Callers(1, calls)])
	var places []string
	for more, panicked := true, false; more; {
		var f runtime.Frame
		f, more = frames.Next()
		switch name := strings.TrimPrefix(f.Function, "internal/"); {
		case name == "runtime.gopanic": // a deferred function may have raised the panic again
			places, panicked = nil, true
		case panicked && len(places) < shown && !strings.HasPrefix(name, "runtime") && !strings.HasSuffix(name, "invariant.Check"):
			places = append(places, fmt.Sprintf("%s:%d", f.File, f.Line))
		}
	}
	return strings.Join(places, ", from ")
}

// Describe returns the text of a recovered panic, with its Place. A deferred function must call it.
func Describe(recovered any) string { return fmt.Sprintf("%v, at %s", recovered, Place()) }

// IsAccident tells whether the runtime has panicked, or code that gives only a text. Such a panic says nothing without
// its place, unlike an error that a checker has raised on purpose.
func IsAccident(recovered any) bool {
	_, ofRuntime := recovered.(runtime.Error)
	_, isError := recovered.(error)
	return ofRuntime || !isError
}
