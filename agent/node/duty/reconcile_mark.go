package duty

import (
	"maps"

	"concord/agent/node/local"
	"concord/catalog"
)

// People search the log for the first two, which are Consul's.
const (
	memberJoined = "member joined, marking health alive"
	memberFailed = "member failed, marking health critical"
	nameTaken    = "node name taken over by a new ID, marking the old node failed"
)

// marks are the statuses that the leader has proposed for serfHealth, by folded name, while a pass may still read the old
// ones. Such a pass proposes the change again, but must not log it again.
type marks map[string]mark

type mark struct {
	status string
	done   bool // the proposal has its response
}

// end notes that a proposal about a node has its response.
func (m marks) end(node string) {
	if was, ok := m[fold(node)]; ok {
		m[fold(node)] = mark{was.status, true}
	}
}

// forgetDone is for the start of a pass, which reads what has come of them.
func (m marks) forgetDone() {
	maps.DeleteFunc(m, func(_ string, was mark) bool { return was.done })
}

// mark proposes a command that sets a node's serfHealth. Each change of its status is one line of the log.
func (r *Reconciler) mark(l Leadership, reg memberRecords, cmd *catalog.Register, message string, args ...any) {
	old, status := local.NoStatus, cmd.Check.Status
	was, proposed := r.marks[fold(cmd.Node)]
	if proposed {
		old = was.status
	} else if check := reg.check(cmd.Node); check != nil {
		old = check.Status
	}
	args = append([]any{"member", cmd.Node}, args...)
	if old != status {
		r.marks[fold(cmd.Node)] = mark{status: status}
		l.Log(Info, "server", message, append(args, local.Transition(catalog.SerfCheckID, old, status)...)...)
	} else if !proposed { // something else about the node has changed
		l.Log(Info, "server", message, args...)
	}
	r.propose(l, cmd, cmd.Node)
}
