package wire

import (
	"time"

	"concord/internal/field"
)

// Clients asks who loads the servers (/v1/operator/clients).
type Clients struct {
	// Server is the ID of the one whose counts are wanted. Empty: the receiver collects those of its datacenter.
	Server string
	Window time.Duration
}

func (p *Clients) place(c *columns) { c.id, c.age = &p.Server, &p.Window }

// ServerLoad is what one server has counted.
type ServerLoad struct {
	Name string
	// Error says why there are no counts; empty: there are.
	Error string
	// Covered is the time that the counts are of. After a start it is less than the window.
	Covered time.Duration
	// Filtered tells that the token may not read some names.
	Filtered bool
	Rows     []ClientLoad
	// FullKeyShares counts the tokens whose new idempotency keys are refused. KeysFull tells that those of all are.
	FullKeyShares int
	KeysFull      bool
}

func (s *ServerLoad) Fields(c *field.Coder) {
	c.String(&s.Name)
	c.String(&s.Error)
	c.Int64((*int64)(&s.Covered))
	c.Bool(&s.Filtered)
	field.List(c, &s.Rows, field.Value)
	c.Rare()
	c.Int(&s.FullKeyShares)
	c.Bool(&s.KeysFull)
}

// Special values in a ClientLoad.
const (
	// Several stands for more than one value.
	Several = "*"
	// UnknownToken is the accessor of tokens that the server does not know.
	UnknownToken = "unknown"
	// HiddenName replaces a name that the token may not read.
	HiddenName = "<hidden>"
)

// ClientLoad counts like requests of one client. The first four fields are those of its Origin.
type ClientLoad struct {
	Agent, Address, UserAgent string
	Remote                    bool
	Accessor, Method          string
	// Name is what the requests are about, such as "key:shop/" or "service:web"; empty: nothing in particular.
	Name string
	Counts
}

func (l *ClientLoad) Fields(c *field.Coder) {
	for _, s := range []*string{&l.Agent, &l.Address, &l.UserAgent, &l.Accessor, &l.Method, &l.Name} {
		c.String(s)
	}
	c.Bool(&l.Remote)
	for _, n := range []*uint64{&l.Requests, &l.Writes, &l.Bytes, &l.Refusals, &l.Waiting} {
		c.Uint64(n)
	}
}

// Counts are the work that clients have caused.
type Counts struct {
	Requests uint64 // All requests, including writes and refused ones.
	Writes   uint64 // Requests that write.
	Bytes    uint64 // The approximate size of writes and responses, before JSON and compression.
	Refusals uint64 // Requests that a rate limit, overload or ACLs have refused.
	Waiting  uint64 // Blocking queries and reads of streams that are waiting now.
}

// Add adds other counts.
func (c *Counts) Add(o Counts) {
	c.Requests += o.Requests
	c.Writes += o.Writes
	c.Bytes += o.Bytes
	c.Refusals += o.Refusals
	c.Waiting += o.Waiting
}

// BytesPerRequest cost a server about as much as a small request does.
const BytesPerRequest = 4 << 10

// Load weighs the counts, in small requests. So a few large lists rank with many reads of keys.
func (c *Counts) Load() uint64 { return c.Requests + c.Bytes/BytesPerRequest + c.Waiting }
