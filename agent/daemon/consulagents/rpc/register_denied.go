package rpc

import (
	"fmt"
	"time"

	"concord/catalog"
)

// denial is a service that ACLs have kept out of the catalog. Its agent has told its client that all is well, and logs
// no more than "blocked by ACLs".
type denial struct {
	node, service, why string
	at                 time.Time
}

// denialTime is how long one counts. Agents try again at each full sync, which is rare in a large cluster.
const denialTime = 15 * time.Minute

// noteRegistration remembers the last denial, until that service is registered.
func (s *Server) noteRegistration(r *catalog.Register, denied error) {
	if denied == nil {
		if last := s.denial.Load(); last != nil && last.node == r.Node && last.service == r.Service.ID {
			s.denial.CompareAndSwap(last, nil)
		}
		return
	}
	s.denial.Store(&denial{r.Node, r.Service.ID, denied.Error(), time.Now()})
	s.log.Warn("agent: denied a Consul agent the registration of a service", "registration", s.Denied())
}

// Denied describes the last registration of an agent's own service that ACLs have denied; empty: there is none.
func (s *Server) Denied() string {
	last := s.denial.Load()
	if last == nil || time.Since(last.at) > denialTime {
		return ""
	}
	return fmt.Sprintf("%.128q on %.128q: %.512q", last.service, last.node, last.why)
}
