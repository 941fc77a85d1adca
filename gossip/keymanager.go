package gossip

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/swim"
	"concord/transport/seal"
	"concord/wire/swimwire"
)

// The asking side of key operations (Serf's key manager). A change could cut members off, so it is rehearsed first.
// Only if every live member says that it could make the change are all asked to make it.

// KeyRequest is an operation on the keys of all members.
type KeyRequest struct {
	Op    KeyOp
	Key   string // in base64; empty for ListKeys
	Relay int    // see swim.Query
}

// KeyResponse is the result of a KeyRequest.
type KeyResponse struct {
	// Messages has the error or warning of each member that sent one, by member name.
	Messages map[string]string
	// NumNodes is the number of members that have not failed. NumResp of them answered, and NumErr refused.
	NumNodes, NumResp, NumErr int
	// Keys maps each key, in base64, to the number of members that have it. PrimaryKeys maps each key to the number of
	// members that encrypt with it. Both are filled for ListKeys only.
	Keys, PrimaryKeys map[string]int
	// Err says why the operation failed. It is nil if every member has carried it out.
	Err error
}

// KeyResult is the final result of the request for which ManageKeys returned ID.
type KeyResult struct {
	ID uint64
	KeyResponse
}

const (
	// maxKeyTasks bounds the requests that wait.
	maxKeyTasks = 16
	// keyRounds is how often silent members are asked.
	keyRounds = 3
	// maxNamesAsked is how many bytes of names a question may have. If there are more, all members are asked again.
	maxNamesAsked = 512
)

// keyTask is a request under way.
type keyTask struct {
	id      uint64
	req     KeyRequest
	query   swimwire.KeyQuery
	phase   int // 0: not begun
	rounds  int // of asking, in this phase
	current swim.QueryID
	answers map[string]swimwire.KeyReply // in this phase
}

// keyAsk is a query of a task's phase. Its answers may still come after a later query.
type keyAsk struct {
	task  *keyTask
	phase int
}

// ManageKeys begins an operation on the keys of all members, including this one. The result is in Output.KeyResults
// under the number that it returns. It fails if the key is invalid, if too many requests are pending, or if this member
// may not manage keys (see ErrNotEncrypted, ErrOpen and Authority).
func (p *Pool) ManageKeys(now time.Duration, req KeyRequest) (uint64, error) {
	p.now = max(p.now, now)
	if keyQueries[req.Op] == "" {
		return 0, errKeyQuery
	}
	t := &keyTask{req: req}
	if req.Op != ListKeys { // a wrong key is told even where there is no encryption
		k, err := seal.ParseKey(req.Key)
		if err != nil {
			return 0, err
		}
		if req.Op == InstallKey {
			t.query.Secret = k.Secret()
		} else {
			// An installed key need not cross the network again.
			sum := k.Sum()
			t.query.Sum = sum[:]
		}
	}
	if err := cmp.Or(p.keysClosed(req.Op), p.maySign()); err != nil {
		return 0, err
	}
	if len(p.keys.tasks) >= maxKeyTasks {
		return 0, errBusyKeys
	}
	p.keys.lastTask++
	t.id = p.keys.lastTask
	p.keys.tasks = append(p.keys.tasks, t)
	p.nextKeyTask()
	return t.id, nil
}

// nextKeyTask begins the first request that waits. There is one at a time, because each of two could undo half of the
// other.
func (p *Pool) nextKeyTask() {
	for len(p.keys.tasks) > 0 && p.keys.tasks[0].phase == 0 {
		t := p.keys.tasks[0]
		t.query.Rehearse = t.req.Op == UseKey || t.req.Op == RemoveKey
		p.beginKeyPhase(t)
	}
}

func (p *Pool) beginKeyPhase(t *keyTask) {
	t.phase++
	t.rounds, t.answers = 0, map[string]swimwire.KeyReply{}
	p.askKeys(t, nil)
}

// askKeys asks all members, or those that have not answered yet.
func (p *Pool) askKeys(t *keyTask, missing []string) {
	t.rounds++
	name := InternalPrefix + t.req.Op.String()
	q := swim.Query{Name: name, Payload: p.signCommand(name, swimwire.AppendKeyQuery(nil, &t.query)),
		Relay: t.req.Relay}
	if len(strings.Join(missing, " ")) <= maxNamesAsked {
		q.Nodes = missing
	}
	var err error
	if t.current, err = p.askAboutKeys(q); err != nil {
		p.endKeyTask(t, err)
		return
	}
	p.keys.asks[t.current] = keyAsk{t, t.phase}
}

// askAboutKeys also works while this member joins, because a wrong key may be what holds the join up. The members that it
// meets meanwhile count as unanswered, and are asked in the next round.
func (p *Pool) askAboutKeys(q swim.Query) (swim.QueryID, error) {
	id, err := p.Node.Ask(p.now, q)
	if errors.Is(err, swim.ErrJoining) {
		q.Nodes = []string{p.cfg.Swim.Name}
		return p.Node.Ask(p.now, q)
	}
	return id, err
}

// unanswered are the members that should answer and have not, by name.
func (p *Pool) unanswered(t *keyTask) []string {
	var out []string
	for _, m := range p.Members() {
		if _, ok := t.answers[m.Name]; !ok && m.State.IsLive() {
			out = append(out, m.Name)
		}
	}
	return out
}

// handlesReply takes a reply to a query of a key task.
func (p *Pool) handlesReply(r *swim.Reply) bool {
	ask, ok := p.keys.asks[r.ID]
	if r.Done {
		delete(p.keys.asks, r.ID)
	}
	t := ask.task
	if !ok || r.Ack || len(p.keys.tasks) == 0 || p.keys.tasks[0] != t || t.phase != ask.phase || r.Done && r.ID != t.current {
		return ok
	}
	if !r.Done {
		a, err := swimwire.DecodeKeyReply(r.Payload)
		if err != nil {
			a = swimwire.KeyReply{Message: "Failed to decode key query response: " + err.Error()}
		}
		t.answers[r.From] = a
		if len(t.answers) < p.NumAlive() {
			return true // some are missing; do not look up their names for each of thousands of answers
		}
	}
	switch missing := p.unanswered(t); {
	case len(missing) == 0:
		p.endKeyPhase(t, nil)
	case !r.Done:
	case t.rounds < keyRounds:
		p.askKeys(t, missing)
	default:
		p.endKeyPhase(t, missing)
	}
	return true
}

// endKeyPhase goes on to the operation itself after a successful rehearsal. Otherwise it ends the task.
func (p *Pool) endKeyPhase(t *keyTask, missing []string) {
	refused := 0
	for _, a := range t.answers {
		if !a.OK {
			refused++
		}
	}
	nodes := len(t.answers) + len(missing)
	if t.query.Rehearse && refused+len(missing) > 0 {
		p.releaseKeys(t.req.Op)
	}
	switch {
	case refused > 0 && refused == nodes: // so the question itself is wrong, and the members' messages say why
		p.endKeyTask(t, fmt.Errorf("%d/%d nodes reported failure", refused, nodes))
	case t.query.Rehearse && refused > 0:
		p.endKeyTask(t, fmt.Errorf("%d/%d nodes cannot %s, nothing was changed: %s", refused, nodes, t.req.Op, t.refusals()))
	case t.query.Rehearse && len(missing) > 0:
		p.endKeyTask(t, fmt.Errorf("%d/%d nodes did not confirm that they can %s, nothing was changed: %s: retry, "+
			"or force-leave the nodes that are gone",
			len(missing), nodes, t.req.Op, names(missing)))
	case t.query.Rehearse:
		t.query.Rehearse = false
		p.beginKeyPhase(t)
	case refused > 0:
		p.endKeyTask(t, fmt.Errorf("%d/%d nodes reported failure", refused, nodes))
	case len(missing) > 0:
		p.endKeyTask(t, fmt.Errorf("%d/%d nodes reported success", len(t.answers), nodes))
	default:
		p.endKeyTask(t, nil)
	}
}

// releaseKeys lets other operators go on after a failed rehearsal. A member that does not hear of it makes them wait.
func (p *Pool) releaseKeys(op KeyOp) {
	name := InternalPrefix + op.String()
	payload := p.signCommand(name, swimwire.AppendKeyQuery(nil, &swimwire.KeyQuery{Rehearse: true}))
	if _, err := p.askAboutKeys(swim.Query{Name: name, Payload: payload}); err != nil {
		p.notice(swim.Warn, "%s: failed to release the key operation on the members, "+
			"so the next one must wait for %v: %v", op, keyReservation,
			err)
	}
}

// endKeyTask reports the result of a task, and goes on with the next one.
func (p *Pool) endKeyTask(t *keyTask, err error) {
	r := KeyResponse{Messages: map[string]string{}, Keys: map[string]int{}, PrimaryKeys: map[string]int{}, Err: err}
	r.NumResp = len(t.answers)
	r.NumNodes = r.NumResp + len(p.unanswered(t))
	for name, a := range t.answers {
		if !a.OK {
			r.NumErr++
		}
		if a.Message != "" {
			r.Messages[name] = a.Message
		}
		for i, secret := range a.Keys {
			text := base64.StdEncoding.EncodeToString(secret)
			r.Keys[text]++
			if i == 0 {
				r.PrimaryKeys[text]++
			}
		}
	}
	if failed := p.failedMembers(); t.req.Op != ListKeys && err == nil && len(failed) > 0 {
		p.notice(swim.Warn, "%s did not reach %d failed members, which cannot rejoin once their keys are removed: %s",
			t.req.Op, len(failed), names(failed))
	}
	p.keys.tasks = p.keys.tasks[1:]
	p.keys.results = append(p.keys.results, KeyResult{ID: t.id, KeyResponse: r})
	p.nextKeyTask()
}

func (p *Pool) failedMembers() []string {
	var out []string
	for _, m := range p.Members() {
		if m.State == swim.StateDead {
			out = append(out, m.Name)
		}
	}
	return out
}

// refusals are the members that refused; their reasons are in the messages.
func (t *keyTask) refusals() string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(t.answers)) {
		if !t.answers[name].OK {
			out = append(out, name)
		}
	}
	return names(out)
}

// names lists some names.
func names(all []string) string {
	const shown = 10
	if len(all) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(all[:shown], ", "), len(all)-shown)
	}
	return strings.Join(all, ", ")
}
