package wire

import (
	"hash/fnv"
	"slices"
	"time"

	"concord/internal/field"
)

func (r *Reply) Fields(c *field.Coder) {
	field.List(c, &r.Servers, field.Value)
	c.Uint64(&r.Index)
	field.Optional(c, &r.Health)
	c.Later()
	c.Strings(&r.Datacenters)
	field.List(c, &r.Maps, field.Value)
	c.Bytes(&r.Keyring)
	c.Rare()
	c.String(&r.URL)
	c.Rare()
	field.Optional(c, &r.Replication)
	c.Rare()
	c.String(&r.Certificate)
	c.Rare()
	c.String(&r.Token)
	field.List(c, &r.Links, field.Value)
	c.Rare()
	c.Uint64(&r.Version)
	c.Rare()
	c.String(&r.Cluster)
	c.Rare()
	field.Optional(c, &r.ConfigReplication)
	c.Rare()
	field.List(c, &r.Loads, field.Value)
	c.Rare()
	c.Uint8(&r.Level)
	field.Optional(c, &r.Upgrade)
	c.Rare()
	c.Bool(&r.Left)
	c.Rare()
	field.List(c, &r.Ages, func(c *field.Coder, age *time.Duration) { c.Int64((*int64)(age)) })
	field.Optional(c, &r.Condition)
	c.Uint64(&r.Conn)
	c.Rare()
	field.List(c, &r.Verifications, field.Value)
	c.Rare()
	field.List(c, &r.Writes, codeWriteID)
	c.Rare()
	field.Optional(c, &r.Unconfirmed)
	c.Rare()
	field.Optional(c, &r.CATrouble)
	c.Rare()
	field.Optional(c, &r.Stall)
	c.Rare()
	c.Bool(&r.Exposed)
	c.Rare()
	field.Optional(c, &r.Standing)
	field.List(c, &r.Copies, field.Value)
}

// CATrouble is what the leader's last check of the mesh CA has found.
type CATrouble struct {
	CannotSign bool   // if false, the CA signs, but cannot renew its intermediate certificate
	Reason     string // empty: there is no trouble
}

func (t *CATrouble) Fields(c *field.Coder) {
	c.Bool(&t.CannotSign)
	c.String(&t.Reason)
}

func (s *Condition) Fields(c *field.Coder) {
	c.Int64((*int64)(&s.DiskWait))
	c.Int64((*int64)(&s.ApplyWait))
	c.Strings(&s.Unreachable)
	c.Bool(&s.Damaged)
	field.Optional(c, &s.Verification)
	c.Rare()
	field.Optional(c, &s.Primary)
	field.Optional(c, &s.Space)
	c.Rare()
	field.Optional(c, new(*logEnd))
	c.Rare()
	c.Uint64(&s.PendingConfig)
	c.Rare()
	c.Bool(&s.LacksRoom)
	c.Rare()
	c.Strings(&s.Needs)
	c.Rare()
	c.Bool(&s.RolledBack)
}

// logEnd keeps the place of a field that concord.7 sends, and that nobody reads.
type logEnd struct{ Index, Term uint64 }

func (e *logEnd) Fields(c *field.Coder) {
	c.Uint64(&e.Index)
	c.Uint64(&e.Term)
}

// Digest is a Version for a reply. Two replies have the same one if they tell the same.
func (r *Reply) Digest() uint64 {
	same := *r
	same.Version, same.Unconfirmed, same.CATrouble, same.Stall = 0, nil, nil, nil
	same.Verifications = nil // their ages are no news for those who wait for another configuration
	if r.Health != nil {     // it tells how long ago something was, which differs each time
		health := *r.Health
		health.Servers = slices.Clone(health.Servers)
		for i := range health.Servers {
			health.Servers[i].StableSince = 0
		}
		same.Health = &health
	}
	h := fnv.New64a()
	_, _ = h.Write(appendRecord(nil, &same)) // never fails
	return max(1, h.Sum64())
}

func (r *Replication) Fields(c *field.Coder) {
	c.String(&r.Source)
	c.Bool(&r.Tokens)
	c.Bool(&r.Running)
	c.Uint64(&r.Index)
	c.Int64(&r.Succeeded)
	c.Int64(&r.Failed)
	c.String(&r.Error)
	c.Rare()
	c.String(&r.Lost)
	c.Rare()
	c.Bool(&r.Denied)
}

func (s *RaftServer) Fields(c *field.Coder) {
	c.String(&s.ID)
	c.String(&s.Node)
	c.String(&s.Address)
	c.Bool(&s.Leader)
	c.String(&s.ProtocolVersion)
	c.Bool(&s.Voter)
	c.Later()
	c.Uint64(&s.LastIndex)
}
