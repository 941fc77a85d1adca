// Package swimtrace turns the messages and states of SWIM into those of a trace, in the same words for every simulator.
package swimtrace

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"concord/sim/trace"
	"concord/swim"
)

var swimTypes = map[swim.MessageType]string{
	swim.MsgPing: "Ping", swim.MsgPingReq: "PingReq", swim.MsgAck: "Ack", swim.MsgNack: "Nack",
	swim.MsgPushPull: "PushPull", swim.MsgPushPullReply: "PushPullReply", swim.MsgGossip: "Gossip",
	swim.MsgAnswer: "Answer", swim.MsgBuckets: "Buckets",
}

// TypeName names a type of message.
func TypeName(t swim.MessageType) string { return cmp.Or(swimTypes[t], "unknown") }

// Packet describes a packet with the claims that it carries.
func Packet(p *swim.Packet) trace.Detail {
	m := &p.Message
	var words []string
	if m.Type == swim.MsgPingReq {
		words = append(words, "target="+m.Target)
	}
	for _, u := range slices.Concat(m.Members, p.Updates) {
		words = append(words, fmt.Sprintf("%s=%v/%d", u.Name, u.State, u.Incarnation))
	}
	for _, e := range p.Events {
		words = append(words, "event="+e.Name)
	}
	return trace.Detail{
		Type: TypeName(m.Type), Text: strings.Join(words, " "),
		Claims: claims(p.Updates), List: claims(m.Members),
		Idle: len(words)+len(p.Queries) == 0 && (m.Type == swim.MsgPing || m.Type == swim.MsgAck),
	}
}

func claims(updates []*swim.Update) (all []trace.Claim) {
	for _, u := range updates {
		all = append(all, trace.Claim{Name: u.Name, State: u.State.String(), Incarnation: u.Incarnation, ID: u.ID})
	}
	return all
}

// Node describes what a member believes of all members, itself included.
func Node(n *swim.Node) trace.Status { return trace.Status{Beliefs: Beliefs(n.Members())} }

// Beliefs describes a list of members.
func Beliefs(members []swim.Member) map[string]string {
	beliefs := map[string]string{}
	for _, m := range members {
		beliefs[m.Name] = fmt.Sprintf("%v %d", m.State, m.Incarnation)
	}
	return beliefs
}
