package command

import (
	"bytes"
	"encoding/json"
	"strings"

	"concord/agent/cli"
	"concord/internal/text/escape"
)

// screen shows control characters, and does not send them to the terminal. Names and descriptions are other people's:
// they could clear the screen, or hide what stands there. Line breaks and tabs stay, so names need line, too.
type screen struct{ cli.UI }

func (s screen) Output(text string) { s.UI.Output(escape.Controls(text, "\n\t")) }
func (s screen) Warn(text string)   { s.UI.Warn(escape.Controls(text, "\n\t")) }
func (s screen) Error(text string)  { s.UI.Error(escape.Controls(text, "\n\t")) }

// value prints data that the user has asked for. A pipe or a file gets it exactly.
func (c *call) value(text string) {
	if s, _ := c.ui.(screen); s.terminal() {
		s.Output(text)
	} else {
		c.raw(text)
	}
}

func (s screen) terminal() bool {
	streams, _ := s.UI.(cli.Streams)
	return streams.Terminal
}

// raw prints a text as it is, also to a terminal.
func (c *call) raw(text string) {
	ui := c.ui
	if s, ok := ui.(screen); ok {
		ui = s.UI
	}
	ui.Output(text)
}

// outputJSON prints JSON, or some of its lines. The screen's own escapes would make it invalid.
func (c *call) outputJSON(text string) { c.raw(escape.JSON(text)) }

// printJSON prints a value as JSON. Without an indent, that is one line.
func (c *call) printJSON(v any, indent string) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if indent != "" {
		var b bytes.Buffer
		if err := json.Indent(&b, text, "", indent); err != nil {
			return err
		}
		text = b.Bytes()
	}
	c.outputJSON(string(text))
	return nil
}

// line makes a text of others one line, so that it cannot forge the next one.
func line(text string) string { return escape.Controls(text, "") }

// cells are those of a row for a tabwriter.
func cells(row []string) string {
	shown := make([]string, len(row))
	for i := range row {
		shown[i] = line(row[i])
	}
	return strings.Join(shown, "\t")
}
