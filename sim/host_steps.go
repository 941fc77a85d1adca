package sim

import "concord/transport"

// interrupter sees each write to a disk and each message, and may begin a fault right there.
type interrupter interface {
	// write calls carryOut, unless the host crashes before.
	write(h *Host, what string, carryOut func())
	// loses tells whether a message is lost as it is about to arrive.
	loses(from, to *Host, e *transport.Envelope) bool
}

// writing returns a write to the host's disk as a step that can be interrupted.
func (h *Host) writing(what string, carryOut func()) func() {
	if h.w.interrupter == nil {
		return carryOut
	}
	return func() { h.w.interrupter.write(h, what, carryOut) }
}
