package wire

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"concord/catalog"
	"concord/internal/field"
	"concord/internal/msgpack"
	"concord/internal/msgpack/codec"
)

// WriteID names a write in all its attempts, on every hop. The zero value: it has none.
type WriteID [16]byte

func codeWriteID(c *field.Coder, id *WriteID) {
	encoded := string(id[:])
	if c.String(&encoded); encoded != string(id[:]) {
		copy(id[:], encoded)
	}
}

// Write lets the leader apply a request once, however often it comes. agent/node/forward/DESIGN.md describes the protocol.
type Write struct {
	ID WriteID
	// Age is how long ago the write began, if an earlier attempt may have been applied; 0: none was.
	Age time.Duration
	// Key is set if the client chose the ID.
	Key *Key
	// After dates the write in the logs that it may reach. It is empty if an agent on its way runs concord.7.
	After []Position
}

// Position is a committed entry in the log of a datacenter.
type Position struct {
	Datacenter string
	// Cluster tells the log from those of the datacenter's other clusters, in which the index means something else.
	Cluster uint64
	// Index is Raft's; 0: the agent knows none.
	Index uint64
	// Added tells that the write got this position only after an attempt with an unknown outcome.
	Added bool
}

// In is the write's position in a datacenter, or the zero one.
func (w *Write) In(datacenter string) Position {
	for _, p := range w.After {
		if p.Datacenter == datacenter {
			return p
		}
	}
	return Position{}
}

// leastPosition is the size of the shortest encoded position.
const leastPosition = 5

func appendPosition(p []byte, at Position) []byte {
	p = msgpack.AppendString(msgpack.AppendArray(p, 4), at.Datacenter)
	return msgpack.AppendBool(msgpack.AppendUint(msgpack.AppendUint(p, at.Cluster), at.Index), at.Added)
}

func readPosition(r *reader) Position {
	more := r.Fields(4)
	at := Position{Datacenter: r.Str(), Cluster: r.Uint(), Index: r.Uint(), Added: r.Bool()}
	r.Skip(more)
	return at
}

// Key describes a client's request that has an idempotency key.
type Key struct {
	// Digest is the same in each repetition of the request.
	Digest [sha256.Size]byte
	// Nonce is drawn anew for each repetition. A later one gets that of the first in Response.Nonce.
	Nonce [16]byte
}

const keySize = sha256.Size + 16

// HasID tells whether the write has an ID.
func (w *Write) HasID() bool { return w.ID != WriteID{} }

func (k *Key) append(p []byte) []byte {
	if k == nil {
		return p
	}
	return append(append(p, k.Digest[:]...), k.Nonce[:]...)
}

func keyOf(p []byte) *Key {
	if len(p) != keySize {
		return nil
	}
	return &Key{Digest: [sha256.Size]byte(p), Nonce: [16]byte(p[sha256.Size:])}
}

// NothingAsked is the text of a refusal with ReasonEmptyRequest.
const NothingAsked = "the request asks for nothing"

// appendWrite appends the field that has a write with an ID. The place of its sixth element is retired.
func appendWrite(p []byte, q *Request) []byte {
	if !q.Write.HasID() {
		return append(p, msgpack.CodeNil)
	}
	var name [len(WriteID{}) + keySize]byte
	fields := 5
	if len(q.Write.After) > 0 {
		fields = 7
	}
	p = msgpack.AppendBytes(msgpack.AppendArray(p, fields), q.Write.Key.append(append(name[:0], q.Write.ID[:]...)))
	p = msgpack.AppendInt(msgpack.AppendInt(p, int64(q.Write.Age)), int64(q.Until))
	if p = appendProcedure(msgpack.AppendBytes(p, q.Command), q.Procedure); fields > 5 {
		p = codec.AppendList(append(p, msgpack.CodeNil), q.Write.After, appendPosition)
	}
	return p
}

// readWrite reads that field, and puts what it asks for into q.
func readWrite(r *reader, q *Request) (w Write) {
	if r.Nil() {
		return w
	}
	more := r.Fields(5)
	name := r.Bytes()
	n := copy(w.ID[:], name)
	w.Key = keyOf(name[n:])
	if n < len(w.ID) || len(name) > n && w.Key == nil || !w.HasID() {
		r.Fail("a malformed write ID")
	}
	w.Age, q.Until, q.Command, q.Procedure = readDuration(r), readDuration(r), r.Bytes(), nil
	if !r.Nil() {
		q.Procedure = readProcedure(r)
	}
	if _, later := q.Procedure.(*UnknownProcedure); q.Read != nil || q.Procedure != nil && !later && !q.Logged() {
		r.Fail("a write ID without a write")
	}
	if more >= 2 {
		r.Skip(1)
		w.After, more = codec.ReadList(r, leastPosition, readPosition), more-2
	}
	r.Skip(more)
	return w
}

// Stamp is what a leader adds to the log entry of a write with an ID. It follows the last field of the command.
type Stamp struct {
	ID WriteID
	// Owner is a hash of the client's token.
	Owner uint64
	// Tick is how much time has passed at least since the stamp before it.
	Tick time.Duration
	Key  *Key
	// Retry tells that an earlier attempt may still be on its way.
	Retry bool
}

const (
	stampHead = len(WriteID{}) + 8
	// The types of its MessagePack extension.
	firstStamp = 1
	retryStamp = 2
)

func (s *Stamp) append(p []byte) []byte {
	at, kind := len(p), byte(firstStamp)
	if s.Retry {
		kind = retryStamp
	}
	p = append(append(p, msgpack.CodeExt8, 0, kind), s.ID[:]...)
	p = s.Key.append(binary.AppendUvarint(binary.BigEndian.AppendUint64(p, s.Owner), uint64(s.Tick)))
	p[at+1] = byte(len(p) - at - 3)
	return p
}

func readStamp(r *reader) (s Stamp, ok bool) {
	if r.Byte() != msgpack.CodeExt8 {
		return s, false
	}
	p := r.Take(uint64(r.Byte()) + 1)
	if len(p) < 1+stampHead || p[0] != firstStamp && p[0] != retryStamp {
		return s, false
	}
	tick, n := binary.Uvarint(p[1+stampHead:])
	if n <= 0 {
		return s, false
	}
	return Stamp{ID: WriteID(p[1:]), Owner: binary.BigEndian.Uint64(p[1+len(s.ID):]), Tick: time.Duration(tick),
		Key: keyOf(p[1+stampHead+n:]), Retry: p[0] == retryStamp}, true
}

// usualRegister is the number of elements in a catalog.Register that omits only its NodeID.
const usualRegister = 12

// paddedCommand has all fields of a command, the empty ones too, and then one byte in place of the stamp.
type paddedCommand struct{ catalog.AnyCommand }

func (w *paddedCommand) Fields(c *field.Coder) {
	w.AnyCommand.Fields(c)
	c.Rare()
	c.Bool(new(true))
}

// StampOf returns the stamp of an encoded command; false if it has none.
func StampOf(command []byte) (Stamp, bool) {
	r := codec.Begin(command)
	r.Skip(r.Fields(1))
	return readStamp(r)
}

// Receipt is what servers keep of an applied write.
type Receipt struct {
	Stamp
	// Result is nil if it was too large to keep.
	Result *catalog.Result
}

// maxKeptResult bounds the result in a receipt.
const maxKeptResult = 1 << 20

// AppendReceipt appends the receipt of a write to dst. The result is nil if there is no room for it.
func AppendReceipt(dst []byte, s *Stamp, result *catalog.Result) []byte {
	head := msgpack.AppendBool(s.append(append(dst, Version)), result != nil && result.Denied)
	if result == nil {
		return append(head, msgpack.CodeNil)
	}
	if p := appendResult(head, result); len(p)-len(head) <= maxKeptResult {
		return p
	}
	return append(head, msgpack.CodeNil)
}

// ReceiptID is the ID in what AppendReceipt wrote.
func ReceiptID(p []byte) WriteID {
	s, _ := readStamp(codec.Begin(p))
	return s.ID
}

// DecodeReceipt decodes what AppendReceipt wrote.
func DecodeReceipt(p []byte) (Receipt, error) {
	r := codec.Begin(slices.Clone(p))
	s, ok := readStamp(r)
	if !ok {
		r.Fail("a receipt without a stamp")
	}
	denied, result := r.Bool(), codec.ReadOptional(r, readResult)
	if result != nil {
		result.Denied = denied
	}
	return Receipt{s, result}, r.End()
}
