package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/protocol"
)

// viewBug is a mistake in the change of a view.
type viewBug string

const (
	// longestLog: a new primary takes the longest log, whatever view it is from.
	longestLog viewBug = "longest-log"
	// lateStart: a backup takes a second StartView of its view, which shortens its log.
	lateStart viewBug = "late-start"
	// unsavedView: a backup votes for a view before that is on its disk.
	unsavedView viewBug = "unsaved-view"
)

// durable is what a node saves.
type durable struct {
	View, Normal int // Normal is the last view in which the node was normal
	Log          []string
}

type vrMessage struct {
	Type string
	durable
	Length int `json:",omitempty"`
}

// waiter is a call whose request is in the log.
type waiter struct {
	call *protocol.Call
	at   int
}

// vr is a register on Viewstamped Replication for three nodes. Messages have the whole log.
type vr struct {
	env *protocol.Env
	bug viewBug
	durable
	waiting []waiter
}

func startVR(b viewBug) protocol.Protocol {
	return func(env *protocol.Env) (protocol.Node, error) {
		n := &vr{env: env, bug: b}
		err := env.Load(&n.durable)
		n.arm()
		return n, err
	}
}

func (n *vr) String() string { return fmt.Sprintf("view %d normal %d %q", n.View, n.Normal, n.Log) }

func (n *vr) primary() protocol.Addr { return n.env.Peers[n.View%len(n.env.Peers)] }
func (n *vr) leads() bool            { return n.primary() == n.env.Self && n.Normal == n.View }

func (n *vr) arm() {
	if n.leads() {
		n.env.SetTimer(100 * time.Millisecond)
	} else {
		n.env.SetTimer(400 * time.Millisecond)
	}
}

func (n *vr) broadcast(kind string) {
	for _, p := range n.env.Peers {
		if p != n.env.Self {
			n.env.SendJSON(p, vrMessage{Type: kind, durable: n.durable})
		}
	}
}

func (n *vr) OnRequest(c *protocol.Call) {
	if !n.leads() {
		c.Refuse(errors.New("not the primary"))
		return
	}
	n.Log = append(slices.Clip(n.Log), c.Request.(string))
	n.env.Save(n.durable)
	n.waiting = append(n.waiting, waiter{c, len(n.Log)})
	n.broadcast("prepare")
}

func (n *vr) OnTimer() {
	if n.leads() {
		n.broadcast("prepare")
	} else {
		n.enter(n.View + 1)
	}
	n.arm()
}

// enter votes for a view. With three nodes, the vote of one backup and the new primary's own are a quorum.
func (n *vr) enter(view int) {
	n.View, n.waiting = view, nil
	if n.bug != unsavedView {
		n.env.Save(n.durable)
	}
	if n.primary() == n.env.Self {
		n.broadcast("change")
	} else {
		n.env.SendJSON(n.primary(), vrMessage{Type: "vote", durable: n.durable})
	}
	n.arm()
}

func (n *vr) OnMessage(from protocol.Addr, data []byte) {
	var m vrMessage
	if json.Unmarshal(data, &m) != nil || m.View < n.View {
		return
	}
	switch m.Type {
	case "change":
		if m.View > n.View {
			n.enter(m.View)
		}
	case "vote":
		if m.View == n.Normal {
			return
		}
		newer := m.Normal > n.Normal || m.Normal == n.Normal && len(m.Log) > len(n.Log)
		if n.bug == longestLog {
			newer = len(m.Log) > len(n.Log)
		}
		if newer {
			n.Log = m.Log
		}
		n.View, n.Normal, n.waiting = m.View, m.View, nil
		n.env.Save(n.durable)
		n.broadcast("start")
		n.arm()
	case "prepare", "start":
		if m.View > n.Normal || len(m.Log) > len(n.Log) || n.bug == lateStart && m.Type == "start" {
			n.durable, n.waiting = m.durable, nil
			n.env.Save(n.durable)
		}
		n.env.SendJSON(from, vrMessage{Type: "ok", durable: durable{View: n.View}, Length: len(n.Log)})
		n.arm()
	case "ok":
		for n.leads() && len(n.waiting) > 0 && n.waiting[0].at <= m.Length {
			n.waiting[0].call.Respond(n.result(n.waiting[0].at))
			n.waiting = n.waiting[1:]
		}
	}
}

func (n *vr) result(at int) (value string) {
	if n.Log[at-1] != "read" {
		return "ok"
	}
	for _, op := range n.Log[:at] {
		if v, writes := strings.CutPrefix(op, "write "); writes {
			value = v
		}
	}
	return value
}
