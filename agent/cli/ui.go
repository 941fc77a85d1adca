package cli

import (
	"fmt"
	"io"
)

// UI is where a command writes. Each text gets a line break.
type UI interface {
	Output(text string)
	Warn(text string)
	Error(text string)
}

// Streams is a UI of a standard output and a standard error.
type Streams struct {
	Out, Err io.Writer
	Terminal bool // Out is one
}

func (s Streams) Output(text string) { fmt.Fprintln(s.Out, text) }
func (s Streams) Warn(text string)   { fmt.Fprintln(s.Err, text) }
func (s Streams) Error(text string)  { fmt.Fprintln(s.Err, text) }
