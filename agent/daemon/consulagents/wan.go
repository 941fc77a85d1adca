package consulagents

import "time"

// sighting is a message of Consul's gossip at the port of the WAN pool.
type sighting struct {
	from string
	at   time.Time
}

// sightingTime is how long one counts. Consul's servers try a failed member again now and then.
const sightingTime = 5 * time.Minute

// AtWAN tells the operator why a datacenter that still runs Consul is out of reach. It returns false for the first byte
// of another protocol.
func (s *Switch) AtWAN(first byte, from string) bool {
	if !IsGossip(first) {
		return false
	}
	s.inWAN.Store(&sighting{from, time.Now()})
	s.log.Warn("agent: refused what looks like a Consul server in the WAN pool: Concord does not federate with Consul, "+
		"so migrate that datacenter, too", "from", from)
	return true
}

// Federating is the address of the last sighting that counts; empty: there is none.
func (s *Switch) Federating() string {
	if last := s.inWAN.Load(); last != nil && time.Since(last.at) < sightingTime {
		return last.from
	}
	return ""
}
