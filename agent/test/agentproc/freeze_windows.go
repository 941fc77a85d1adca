package agentproc

import "errors"

var errNoFreeze = errors.New("freezing a process needs SIGSTOP, which Windows does not have")

// Freeze is refused on Windows.
func (p *Process) Freeze() error { return errNoFreeze }

// Resume is refused on Windows.
func (p *Process) Resume() error { return errNoFreeze }
