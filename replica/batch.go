package replica

import (
	"encoding/binary"
	"errors"
	"time"

	"concord/replica/receipts"
)

// A batch is the commands that one server sends together. It is the unit of retries, and has one receipt.
//
//	version (1 byte)  ID (16)  notBefore (8)  for each command: length (uvarint), bytes
//
// notBefore is a time of the replicated clock. The sender has seen that no copy of the batch was applied before it.
// A log entry is a batch and the leader's stamp. There, the leader's decision takes the place of notBefore.
const (
	batchVersion = 1
	idAt         = 1
	notBeforeAt  = idAt + len(receipts.ID{})
	commandsAt   = notBeforeAt + 8
	stampBytes   = 32
)

var errBatch = errors.New("a batch of commands is malformed, or from a newer release")

func newBatch(id receipts.ID, commandBytes int) []byte {
	p := make([]byte, commandsAt, commandsAt+commandBytes+stampBytes)
	p[0] = batchVersion
	copy(p[idAt:], id[:])
	return p
}

func batchID(p []byte) receipts.ID { return receipts.ID(p[idAt:]) }

func notBefore(p []byte) time.Duration {
	return time.Duration(binary.BigEndian.Uint64(p[notBeforeAt:]))
}

func setNotBefore(p []byte, t time.Duration) { binary.BigEndian.PutUint64(p[notBeforeAt:], uint64(t)) }

func validBatch(p []byte) bool {
	if len(p) < commandsAt || p[0] != batchVersion {
		return false
	}
	ok := true
	for p = p[commandsAt:]; len(p) > 0 && ok; {
		_, p, ok = cutField(p)
	}
	return ok
}

func appendField(p, field []byte) []byte {
	return append(binary.AppendUvarint(p, uint64(len(field))), field...)
}

func cutField(p []byte) (field, rest []byte, ok bool) {
	n, size := binary.Uvarint(p)
	if size <= 0 || n > uint64(len(p)-size) {
		return nil, nil, false
	}
	end := size + int(n)
	return p[size:end:end], p[end:], true
}

// stamp is what the leader adds to a batch.
type stamp struct {
	// tick advances the replicated clock.
	tick time.Duration
	// sum is the checksum of the leader's results for the entries behind from, up to to.
	from, to, sum uint64
}

// advance is by how much the replicated clock advances. No two entries have the same time.
func (s stamp) advance() time.Duration { return min(max(s.tick, 1), maxTick) }

func (s stamp) append(p []byte) []byte {
	for _, n := range [...]uint64{uint64(s.tick), s.from, s.to, s.sum} {
		p = binary.BigEndian.AppendUint64(p, n)
	}
	return p
}

func cutStamp(entry []byte) (batch []byte, s stamp, err error) {
	end := len(entry) - stampBytes
	if end < 0 || !validBatch(entry[:end]) {
		return nil, s, errBatch
	}
	return entry[:end], stampOf(entry), nil
}

func stampOf(entry []byte) stamp {
	word := func(i int) uint64 { return binary.BigEndian.Uint64(entry[len(entry)-stampBytes+8*i:]) }
	return stamp{time.Duration(word(0)), word(1), word(2), word(3)}
}

// A receipt is the ID of a batch, and the result of each command as a field. Empty results at the end are left out.

// growingReceipt is a receipt that still gets results.
type growingReceipt struct {
	data []byte
	end  int // of the last result that is not empty
}

func newReceipt(batch []byte) growingReceipt {
	id := batchID(batch)
	return growingReceipt{id[:], len(id)}
}

func (r *growingReceipt) add(results ...[]byte) {
	for _, result := range results {
		if r.data = appendField(r.data, result); len(result) > 0 {
			r.end = len(r.data)
		}
	}
}

func (r *growingReceipt) bytes() []byte { return r.data[:r.end] }

func receiptID(receipt []byte) receipts.ID { return receipts.ID(receipt) }

func resultsOf(receipt []byte) []byte { return receipt[len(receipts.ID{}):] }
