package peering

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"concord/catalog"
	"concord/internal/field"
)

// frame is a message between two clusters. Each kind fills in its own fields; without any, it only shows that the
// sender lives. A later release may add fields, which this one skips.
type frame struct {
	// The side that dials begins with these. Peering is the ID at the other side. Key is the secret that both share from
	// then on, and Token the one from the token, for the first time.
	Peering, Token, Key string
	// Both sides tell where they are.
	Datacenter string
	// Refused is why the other side does not go on. Elsewhere says that another server may.
	Refused   string
	Elsewhere bool
	// Ended says that the peering was deleted.
	Ended bool
	// Addresses and Roots replace those from the token. The side that dials has Addresses only beside its Token:
	// the external ones in that.
	Addresses, Roots []string
	// Exports are all services that the sender shows, if Listed. Service has the instances of one.
	Listed  bool
	Exports []string
	Service *catalog.Imported
	// TrustDomain is what the certificates of the sender's services have in common. They lead to the Roots.
	TrustDomain string
	// Name is that of the receiver at the sender. The sender's mesh gateways know the receiver's connections by it.
	Name string
	// Pulse is the longest time between two frames of the sender; 0: Config.Beat.
	Pulse time.Duration
	// AllAddresses says that Addresses has every way to the sender. Peers of concord.7 need it.
	AllAddresses bool
	// Relay, in the first frame, asks a follower to pass the connection on to its leader.
	Relay bool
	// Unknown, beside Elsewhere, says that the sender has never had the peering. A restore may bring it.
	Unknown bool
}

func (f *frame) Fields(c *field.Coder) {
	c.String(&f.Peering)
	c.String(&f.Token)
	c.String(&f.Key)
	c.String(&f.Datacenter)
	c.String(&f.Refused)
	c.Bool(&f.Elsewhere)
	c.Bool(&f.Ended)
	c.Strings(&f.Addresses)
	c.Strings(&f.Roots)
	c.Bool(&f.Listed)
	c.Strings(&f.Exports)
	field.Optional(c, &f.Service)
	c.Rare()
	c.String(&f.TrustDomain)
	c.Rare()
	c.String(&f.Name)
	c.Rare()
	c.Int64((*int64)(&f.Pulse))
	c.Rare()
	c.Bool(&f.AllAddresses)
	c.Rare()
	c.Bool(&f.Relay)
	c.Rare()
	c.Bool(&f.Unknown)
}

func (f *frame) encode() []byte {
	w := field.Writer(field.Wire, make([]byte, 4))
	w.Record(f)
	p := w.Written()
	binary.BigEndian.PutUint32(p, uint32(len(p)-4))
	return p
}

func decode(p []byte) (*frame, error) {
	f, r := &frame{}, field.Reader(field.Wire, p)
	r.Record(f)
	if err := r.End(); err != nil {
		return nil, fmt.Errorf("the other cluster sent a malformed message: %w", err)
	}
	return f, nil
}

// Bounds of frames, in bytes. The first one comes from anybody.
const (
	maxHello = 16 << 10
	maxFrame = 1 << 20
)

var errLong = errors.New("the other cluster sent a message that is too long")

// patience is how long the other side may take to accept a message, or to finish one.
const patience = 30 * time.Second

// piece is how many bytes of a frame count as a sign of life.
const piece = 4 << 10

// wire sends and receives frames.
type wire struct {
	net.Conn
	address string     // that was dialled
	mu      sync.Mutex // one frame is written after the other
}

func (w *wire) send(f *frame) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.SetWriteDeadline(time.Now().Add(patience))
	_, err := w.Write(f.encode())
	return err
}

// receive waits for the next frame for at most a time.
func (w *wire) receive(limit uint32, wait time.Duration) (*frame, error) {
	w.SetReadDeadline(time.Now().Add(wait))
	var head [4]byte
	if _, err := io.ReadFull(w, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > limit {
		return nil, errLong
	}
	// A long frame takes its time on a slow link, but its sender may also freeze in the middle of it.
	var p bytes.Buffer // it grows as the bytes come, whatever was promised
	for end := time.Now().Add(max(wait, patience)); p.Len() < int(n); {
		w.SetReadDeadline(time.Now().Add(min(wait, time.Until(end))))
		if _, err := io.CopyN(&p, w, int64(min(int(n)-p.Len(), piece))); err != nil {
			return nil, err
		}
	}
	return decode(p.Bytes())
}
