package admission

import "time"

const (
	// minRate is how many bytes a second a client must send or read to keep memory that others are waiting for.
	minRate = 100 << 10
	// CrawlRate is how many bytes a second a client must send or read to keep its connection.
	CrawlRate = 4 << 10
	// A request stands still if it is more than maxStandstill behind CrawlRate. That time outlasts several
	// retransmissions, which are usual on a link that a crowd has filled.
	maxStandstill = 6 * time.Second
)

// Pace is how well a client keeps up with a transfer. Only time spent waiting for the client counts, and an earlier
// burst earns it no credit.
type Pace struct {
	// Lag is how far it is behind minRate.
	Lag        time.Duration
	lagging    time.Duration // for how long it has been behind
	standstill time.Duration // how far it is behind CrawlRate
}

// Add returns the pace after the client took some time to transfer n bytes.
func (p Pace) Add(took time.Duration, n int) Pace {
	worth := time.Duration(n) * time.Second
	if p.Lag += took - worth/minRate; p.Lag <= 0 {
		return Pace{}
	}
	p.lagging, p.standstill = p.lagging+took, max(0, p.standstill+took-worth/CrawlRate)
	return p
}

// Moves is false if the client stands still.
func (p Pace) Moves() bool { return p.standstill <= maxStandstill }

// speed is the result of a budget.Mover.
func (p Pace) speed() (part float64, moves bool) {
	if p.lagging > 0 {
		part = 1 - float64(p.Lag)/float64(p.lagging)
	}
	return part, p.Moves()
}

// paceOf accepts a nil client.
func paceOf(c Client) Pace {
	if c == nil {
		return Pace{}
	}
	return c.Pace()
}
