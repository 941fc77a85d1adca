package wire

import (
	"time"

	"concord/catalog"
	"concord/internal/field"
)

// AskStanding asks the leader what a restore would replace.
type AskStanding struct{ none }

// Standing answers AskStanding.
type Standing struct {
	Cluster, Datacenter string
	// Data names a kind of data that the cluster has; empty: it has none.
	Data string
	// Formers are the clusters that this one was rebuilt from, or replaces.
	Formers []string
	// Ledger tells that the servers keep one, so that the last step of a restore leaves revoked tokens out.
	Ledger bool
}

func (s *Standing) Fields(c *field.Coder) {
	c.String(&s.Cluster)
	c.String(&s.Datacenter)
	c.String(&s.Data)
	c.Strings(&s.Formers)
	c.Bool(&s.Ledger)
}

// CopyAction is what Copies does.
type CopyAction uint64

const (
	// ListCopies only lists.
	ListCopies CopyAction = iota
	// TryCopy finds out whether a copy could be made now.
	TryCopy
	// DeleteCopy deletes the copy with the index.
	DeleteCopy
	// ReadCopy returns the page of that copy at the cursor, from any server that can read it.
	ReadCopy
)

// Copies acts on the copies that the servers keep of the states which restores have replaced.
type Copies struct {
	// Server is the ID of the server that is to act. Empty: the receiver asks all servers of its datacenter.
	Server string
	Action CopyAction
	// Index is that of the restore.
	Index  uint64
	Cursor []byte
}

func (p *Copies) place(c *columns) {
	c.id, c.attempt, c.keyring, c.action = &p.Server, &p.Index, &p.Cursor, (*uint64)(&p.Action)
}

// ServerCopies is one server's part of the reply to Copies.
type ServerCopies struct {
	Name string
	// Error says why the action has failed at that server.
	Error string
	// Copies are those that the server had before the action.
	Copies []StateCopy
	Page   *catalog.SnapshotPage
}

func (s *ServerCopies) Fields(c *field.Coder) {
	c.String(&s.Name)
	c.String(&s.Error)
	field.List(c, &s.Copies, field.Value)
	field.Optional(c, &s.Page)
}

// StateCopy describes the copy of a replaced state.
type StateCopy struct {
	// Index is that of the restore.
	Index uint64
	// Made and Expires are in seconds since 1970.
	Made, Expires int64
	// Bytes is its size on the disk.
	Bytes uint64
}

// CopyRetention is how long a server keeps a copy.
const CopyRetention = 7 * 24 * time.Hour

func (s *StateCopy) Fields(c *field.Coder) {
	c.Uint64(&s.Index)
	c.Int64(&s.Made)
	c.Int64(&s.Expires)
	c.Uint64(&s.Bytes)
}

// Addressee is the ID of the only server that may carry out a procedure; empty: any may.
func Addressee(p Procedure) string {
	switch p := p.(type) {
	case *Clients:
		return p.Server
	case *Copies:
		return p.Server
	}
	return ""
}
