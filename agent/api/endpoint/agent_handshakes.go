package endpoint

import (
	"fmt"
	"time"
)

// WarningHeader has a warning of a reload that has succeeded. There may be several.
const WarningHeader = "X-Concord-Reload-Warning"

// Handshake is a TLS handshake that fails between an agent and a running server.
type Handshake struct {
	// Server is the address of the server. It is empty if others fail to connect to this server.
	Server string
	// Error is why the handshake fails.
	Error string
	// Open tells that older connections between the two still work.
	Open bool
	// SecondsLeft is the time until a server closes the first of those after a reload. With 0, none is due to close.
	SecondsLeft int64
}

// Describe says what fails at an agent, and how long the connections last that still work.
func (h Handshake) Describe(agent string) string {
	other, rest := "the server at "+h.Server, "No connection between them is open."
	if h.Server == "" {
		other = "the agents that connect to it"
	}
	switch {
	case h.SecondsLeft > 0:
		rest = fmt.Sprintf("Their old connections close in %v, or when an agent restarts.",
			time.Duration(h.SecondsLeft)*time.Second)
	case h.Open:
		rest = "Their old connections work until they break, or an agent restarts."
	}
	return fmt.Sprintf("TLS handshakes fail between %s and %s (%s). %s", agent, other, h.Error, rest)
}

func readHandshakes(q *request) (any, error) { return q.agent().Handshakes(q.ctx()) }
