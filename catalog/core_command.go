package catalog

import (
	"concord/internal/field"
)

// Command is a change of the catalog. The log carries commands. A command has everything that its outcome depends on,
// even the time.
type Command interface {
	field.Record
	// validate tells why the command never has an effect, whatever the state. Servers must agree on that for every entry
	// of their logs, even while only some have been updated. So a new rule for an old command goes into prepare.
	validate() error
	// prepare completes a client's command, or tells why clients may not send it. Such commands in old entries of the log
	// still take effect.
	prepare() error
	// home tells in which datacenter's log the command belongs. No server of another one proposes it.
	home() Home
	// permit tells why the client may not do it. Others must not learn from it what they may not see.
	permit(*applier, *Rights) error
	// apply changes the state, unless the result says otherwise. It need not set the result's index.
	apply(*applier) Result
}

// Validate tells why a command never has an effect, whatever the state; nil if it may have one.
func Validate(cmd Command) error { return cmd.validate() }

// Prepare completes a client's command before it is proposed, because an entry of the log must mean the same to every
// release. Or it tells why the command is refused. An agent may keep a service from before a rule existed, and must
// still be able to register it. So commands of other nodes need only be valid.
func Prepare(cmd Command) error {
	if err := cmd.validate(); err != nil {
		return err
	}
	return cmd.prepare()
}

// MaxCommandSize is the largest encoded command, except for values of keys. Agents have lower limits of their own.
const MaxCommandSize = 2 * MaxValueSize

// Result is the outcome of a command. It is the same on every server.
type Result struct {
	// OK is false if a condition (CAS) did not hold and nothing was changed.
	OK bool
	// Err, when not empty, tells why the command was refused; nothing was changed.
	Err string
	// Index is the index that the command was applied at.
	Index uint64
	// Txn is the answer of a TxnWrite that was not refused as a whole.
	Txn *TxnAnswer
	// Denied tells that Err is about permissions.
	Denied bool
	// Powerless tells that nothing was changed, for a client that may write nothing. It is in no message.
	Powerless bool
	// TooLarge tells that the changes were beyond their allowance in the history. It is in no message either.
	TooLarge bool
	// LockIndex is that of the key that a KVLock locked. A resource can refuse writes that come with a lower one.
	LockIndex uint64
	// Record is what the command wrote, as a query shows it; nil if clients need not see it.
	Record *Answer
	// Tree counts what a KVDeleteTree has deleted. It is nil while the history is off. Another command has an empty one
	// if the history has none of its keys' old values, because they exceed its allowance.
	Tree *TreeDeletion
}

// IsDenial tells whether a command, or an operation of a transaction, was refused for a missing permission.
func (r *Result) IsDenial() bool { return r.Denied || r.Txn != nil && r.Txn.Denied }
