package autopilot

import "concord/internal/field"

// Coder encodes and decodes the binary formats of Concord's servers. Other programs need neither Coder nor the Fields
// methods.
type Coder = field.Coder

// Fields encodes or decodes the fields of c with f.
func (c *Config) Fields(f *Coder) {
	f.Bool(&c.CleanupDeadServers)
	f.Int64((*int64)(&c.LastContactThreshold))
	f.Uint64(&c.MaxTrailingLogs)
	f.Uint(&c.MinQuorum)
	f.Int64((*int64)(&c.ServerStabilizationTime))
}

// Fields encodes or decodes the fields of h with c.
func (h *Health) Fields(c *Coder) {
	c.Bool(&h.Healthy)
	c.Int(&h.FailureTolerance)
	field.List(c, &h.Servers, field.Value)
}

// Fields encodes or decodes the fields of s with c.
func (s *ServerHealth) Fields(c *Coder) {
	c.String(&s.ID)
	c.String(&s.Name)
	c.String(&s.Address)
	c.String(&s.Version)
	c.String(&s.SerfStatus)
	c.Bool(&s.Leader)
	c.Bool(&s.Voter)
	c.Bool(&s.Healthy)
	c.Int64((*int64)(&s.LastContact))
	c.Uint64(&s.LastTerm)
	c.Uint64(&s.LastIndex)
	c.Int64((*int64)(&s.StableSince))
	c.Rare()
	c.String(&s.Reason)
}
