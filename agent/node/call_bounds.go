package node

import (
	"errors"
	"fmt"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// Requests of other nodes do not pass this node's front doors. So the same limits apply here.
const (
	// maxTimeout is the longest time that another node may wait for an answer. maxWait is how long its blocking read
	// may block: the HTTP API's ten minutes, and the random time that the API adds so that reads do not all end at
	// once.
	maxTimeout = 10 * time.Minute
	maxWait    = 11 * time.Minute
	// maxWriteAge is the highest age that a retry can report. The write may be much older.
	maxWriteAge = 2 * maxTimeout
	// watchesPerRequest is how many blocking reads there may be for each request under way (Config.MaxRequests).
	watchesPerRequest = 4
)

// boundTimes limits the times in another node's request.
func boundTimes(req *wire.Request) {
	req.Timeout = min(max(req.Timeout, 0), maxTimeout)
	req.Write.Age = min(max(req.Write.Age, 0), maxWriteAge)
	req.Wait = min(max(req.Wait, 0), maxWait)
	if req.Read != nil {
		req.Read.Wait = min(max(req.Read.Wait, 0), maxWait)
	}
}

// asksForSecret tells whether a request is for what no other node may have, whatever its token allows: the key of the
// authority that signs certificates. Servers read it from their own state.
func asksForSecret(req *wire.Request) bool {
	if req.Read == nil {
		return false
	}
	switch q := catalog.Inner(req.Read.Query).(type) {
	case *catalog.AuthorityQuery:
		return true
	case *catalog.PeeringsQuery:
		return q.Secrets
	}
	return false
}

var errValueSize = fmt.Errorf("Value is too long: the limit is %d bytes", catalog.MaxValueSize)

// errReset keeps an agent from making itself a token that may do everything: everybody can learn the index.
var errReset = errors.New("Permission denied: the ACL bootstrap can be reset only through the HTTP API of the " +
	"leader, whose data directory has the file acl-bootstrap-reset. Send the request to the leader itself")

// acceptable tells why a command must not be proposed. Front doors check commands of this machine. Rules that only
// front doors have (catalog.Prepare) do not apply here, because an agent may keep a service from before them.
func acceptable(c *call, sessionTTLMin time.Duration) error {
	if c.Origin.Peer == "" {
		return nil
	}
	if _, stamped := wire.StampOf(c.Req.Command); stamped {
		return errors.New("only the leader may stamp a command")
	}
	if wire.IsRestore(c.Req.Command) {
		_, err := wire.DecodeRestore(c.Req.Command)
		return err
	}
	cmd, err := wire.DecodeCommand(c.Req.Command)
	if err != nil {
		return err
	}
	if guarded, is := cmd.(*catalog.Guarded); is { // only the leader says whose permissions count
		return catalog.Prepare(guarded)
	}
	kv, ok := cmd.(*catalog.KVWrite)
	switch {
	case ok && len(kv.Value) > catalog.MaxValueSize:
		return errValueSize
	case !ok && len(c.Req.Command) > catalog.MaxCommandSize:
		return fmt.Errorf("the command is too long: the limit is %d bytes", catalog.MaxCommandSize)
	}
	if first, ok := cmd.(*catalog.BootstrapACL); ok && first.Reset != 0 {
		return errReset
	}
	if create, ok := cmd.(*catalog.CreateSession); ok {
		if err := create.Session.CheckTTL(sessionTTLMin); err != nil {
			return err
		}
	}
	if query, ok := cmd.(*catalog.WriteQuery); ok { // everybody may write one that ends with a session
		return catalog.Prepare(query)
	}
	return catalog.Validate(cmd)
}
