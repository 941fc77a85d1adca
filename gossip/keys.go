package gossip

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"concord/swim"
	"concord/transport/seal"
	"concord/wire/swimwire"
)

// The answering side of key operations. An internal query comes in, the keyring changes and is written to disk, and
// only then the answer leaves. keymanager.go has the asking side.

// InternalPrefix begins the names of the queries that a Pool sends for its own purposes, such as key operations.
// Pool.Ask refuses such names.
const InternalPrefix = "_serf_"

// KeyOp is an operation on keys.
type KeyOp uint8

const (
	ListKeys KeyOp = iota + 1
	InstallKey
	UseKey
	RemoveKey
)

var keyQueries = map[KeyOp]string{ListKeys: "list-keys", InstallKey: "install-key", UseKey: "use-key", RemoveKey: "remove-key"}

// String returns Serf's name for the operation's query, such as "list-keys".
func (o KeyOp) String() string { return keyQueries[o] }

func keyOpOf(query string) (KeyOp, bool) {
	for op, name := range keyQueries {
		if query == InternalPrefix+name {
			return op, true
		}
	}
	return 0, false
}

// Errors with which a member refuses key operations. ErrNotEncrypted means that the member has no keyring, and has
// Serf's text.
var (
	ErrNotEncrypted = errors.New("No keyring to modify (encryption not enabled)")
	errNothingToSee = errors.New("Keyring is empty (encryption not enabled)")
	// ErrOpen means that the member accepts or sends plaintext. Anyone who reaches the member could then change its
	// keys, or read them.
	ErrOpen = errors.New("keys cannot be managed while unencrypted gossip is accepted or sent: " +
		"set encrypt_verify_incoming and encrypt_verify_outgoing to true first")
	errBusyKeys = errors.New("too many key changes are in progress; try again")
	errKeyQuery = errors.New("malformed key query")
)

// maxKeyChanges bounds the changes that wait for the disk.
const maxKeyChanges = 16

// keyReplyOverhead is what an answer takes besides its keys.
const keyReplyOverhead = 96

// keyChange is a change that another member asked for.
type keyChange struct {
	op     KeyOp
	id     swim.QueryID
	query  swimwire.KeyQuery
	next   *Keyring // the keyring after the change, once it is on disk
	saving bool
}

// keyReservation is how long a member refuses the changes of other operators after it agreed in a rehearsal. Otherwise
// one operator may remove a key while another makes it the primary one, and each may come first at some of the members.
const keyReservation = 30 * time.Second

type reservation struct {
	by    swim.QueryID // the rehearsal
	until time.Duration
}

func (p *Pool) reservedFor(name string) error {
	if r := p.keys.reserved; r.by.From == "" || r.by.From == name || p.now >= r.until {
		return nil
	}
	return fmt.Errorf("a key operation started on %s is in progress; retry in %v, or on that node",
		p.keys.reserved.by.From,
		keyReservation)
}

// release ends the reservation of an operator whose rehearsal failed elsewhere. If the same operator has made another
// one since, that stays.
func (p *Pool) release(q swim.QueryID) {
	if r := p.keys.reserved; r.by.From == q.From && r.by.LTime < q.LTime {
		p.keys.reserved = reservation{}
	}
}

// keyState is the pool's work on its keys.
type keyState struct {
	changes []keyChange // to be made here, in order
	saveSeq uint64
	saves   []SaveKeyring

	reserved reservation

	tasks    []*keyTask // of this member's own, in order
	lastTask uint64
	asks     map[swim.QueryID]keyAsk
	results  []KeyResult
}

// SaveKeyring asks the driver to write a keyring to disk, and then to call KeyringSaved.
type SaveKeyring struct {
	Seq  uint64
	Data []byte // secret: it must not be logged
}

// handlesQuestion takes the questions that the pool answers itself.
func (p *Pool) handlesQuestion(q *swim.Question) bool {
	if !strings.HasPrefix(q.Name, InternalPrefix) {
		return false
	}
	if op, ok := keyOpOf(q.Name); ok {
		p.onKeyQuery(op, q)
	}
	return true // other internal questions need only the core's acknowledgement, or this release does not know them
}

func (p *Pool) onKeyQuery(op KeyOp, q *swim.Question) {
	payload, err := p.openCommand(q.Name, q.Payload)
	if err != nil {
		p.notice(swim.Warn, "refused to %s for %s: %v", op, q.ID.From, err)
		p.answerKeys(q.ID, err)
		return
	}
	query, err := swimwire.DecodeKeyQuery(payload)
	if err != nil {
		err = errKeyQuery
	}
	if refused := p.keysClosed(op); refused != nil {
		err = refused
	}
	switch {
	case err != nil:
		p.answerKeys(q.ID, err)
	case op == ListKeys:
		p.respondKeys(q.ID, p.keyList(q.ID))
	case op != InstallKey && query.Release():
		p.release(q.ID)
	case op != InstallKey && p.reservedFor(q.ID.From) != nil:
		p.answerKeys(q.ID, p.reservedFor(q.ID.From))
	case query.Rehearse:
		err := op.apply(p.cfg.Keyring.Clone(), &query)
		if err == nil {
			p.keys.reserved = reservation{by: q.ID, until: p.now + keyReservation}
		}
		p.answerKeys(q.ID, err)
	case len(p.keys.changes) >= maxKeyChanges:
		p.answerKeys(q.ID, errBusyKeys)
	default:
		p.keys.changes = append(p.keys.changes, keyChange{op: op, id: q.ID, query: query})
		p.changeKeys()
	}
}

// keysClosed is the reason why this member takes no part in key operations.
func (p *Pool) keysClosed(op KeyOp) error {
	switch {
	case p.cfg.Keyring == nil && op == ListKeys:
		return errNothingToSee
	case p.cfg.Keyring == nil:
		return ErrNotEncrypted
	case p.cfg.AcceptPlaintext || p.cfg.SendPlaintext:
		return ErrOpen
	}
	return nil
}

// apply carries out an operation.
func (o KeyOp) apply(r *Keyring, q *swimwire.KeyQuery) error {
	if o == InstallKey {
		k, err := seal.NewKey(q.Secret)
		if err != nil {
			return err
		}
		return r.Install(k)
	}
	if len(q.Sum) != len(KeySum{}) {
		return errKeyQuery
	}
	if o == UseKey {
		return r.Use(KeySum(q.Sum))
	}
	return r.Remove(KeySum(q.Sum))
}

// SetKeyring replaces this member's keys with keys that the caller has obtained outside of gossip. The caller must save
// the new keyring. Key changes that are pending at this member are dropped without a response.
func (p *Pool) SetKeyring(r *Keyring) { p.cfg.Keyring, p.keys.changes = r.Clone(), nil }

// changeKeys makes the changes, one after the other, until one has to be written to disk first.
func (p *Pool) changeKeys() {
	for len(p.keys.changes) > 0 && !p.keys.changes[0].saving {
		c := &p.keys.changes[0]
		c.next = p.cfg.Keyring.Clone()
		if err := c.op.apply(c.next, &c.query); err != nil || !p.cfg.KeepKeyring || c.next.same(p.cfg.Keyring) {
			p.changed(err)
			continue
		}
		c.saving = true
		p.keys.saveSeq++
		p.keys.saves = append(p.keys.saves, SaveKeyring{Seq: p.keys.saveSeq, Data: c.next.Marshal()})
	}
}

// changed ends the first change. A keyring counts only once it is on disk, so that a crash cannot undo a change that
// was answered.
func (p *Pool) changed(err error) {
	c := p.keys.changes[0]
	p.keys.changes = p.keys.changes[1:]
	if err != nil {
		p.notice(swim.Error, "%s failed: %v", c.op, err)
	} else {
		p.cfg.Keyring = c.next
		if c.op != InstallKey && p.keys.reserved.by.From == c.id.From {
			p.keys.reserved = reservation{}
		}
		p.notice(swim.Info, "%s: the keyring is now %s", c.op, c.next)
	}
	p.answerKeys(c.id, err)
}

// KeyringSaved reports the outcome of the SaveKeyring with the given Seq. err is nil if the keyring is on disk.
func (p *Pool) KeyringSaved(now time.Duration, seq uint64, err error) {
	p.now = max(p.now, now)
	if len(p.keys.changes) == 0 || !p.keys.changes[0].saving || seq != p.keys.saveSeq {
		return
	}
	p.changed(err)
	p.changeKeys()
}

func (p *Pool) answerKeys(id swim.QueryID, err error) {
	a := swimwire.KeyReply{OK: err == nil}
	if err != nil {
		a.Message = err.Error()
	}
	p.respondKeys(id, &a)
}

// respondKeys sends an answer. If it is too late, the core refuses it, and the asker asks again.
func (p *Pool) respondKeys(id swim.QueryID, a *swimwire.KeyReply) {
	if err := p.Node.Respond(p.now, id, swimwire.AppendKeyReply(nil, a)); err != nil {
		p.notice(swim.Debug, "failed to respond to a key query from %s: %v", id.From, err)
	}
}

// keyList returns as many of the keys as fit into the answer to a query.
func (p *Pool) keyList(id swim.QueryID) *swimwire.KeyReply {
	a := &swimwire.KeyReply{OK: true}
	all := p.cfg.Keyring.keys
	answer := swim.Message{Target: id.From, From: p.cfg.Swim.Name, Answer: &swim.Answer{}}
	size := answer.Size() + keyReplyOverhead
	for i, k := range all {
		if size += len(k.Secret()) + 2; size > p.cfg.Swim.MaxResponse {
			a.Message = fmt.Sprintf("truncated key list response, showing first %d of %d keys", i, len(all))
			break
		}
		a.Keys = append(a.Keys, k.Secret())
	}
	return a
}
