package gossip

// Authority signs and verifies commands to all members, to prove that they come from an authorized member. Such
// commands are the operations on keys and, for package node, user events. Without an Authority, every member may issue
// them.
type Authority interface {
	// MaySign returns an error if this member may not issue commands.
	MaySign() error
	// Sign returns the payload of a command together with its signature.
	Sign(command string, payload []byte) []byte
	// Open verifies the result of Sign, and returns the payload without its signature. It returns an error if the
	// signature is not valid.
	Open(command string, signed []byte) ([]byte, error)
}

// maySign is an error if this member may give no commands.
func (p *Pool) maySign() error {
	if p.cfg.Authority == nil {
		return nil
	}
	return p.cfg.Authority.MaySign()
}

func (p *Pool) signCommand(command string, payload []byte) []byte {
	if p.cfg.Authority == nil {
		return payload
	}
	return p.cfg.Authority.Sign(command, payload)
}

func (p *Pool) openCommand(command string, payload []byte) ([]byte, error) {
	if p.cfg.Authority == nil {
		return payload, nil
	}
	return p.cfg.Authority.Open(command, payload)
}
