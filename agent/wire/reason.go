package wire

import "strings"

// Reason names the cause of a failure, if a receiver acts on more than the Code. Receivers ask Response.Why, and never
// look at the text. A reason that only a later release knows matches none of these.
type Reason uint8

// StillLoading is the text of a refusal by a new cluster that is about to load its first state.
const StillLoading = "No cluster leader: the servers have not loaded initial.snap yet"

const (
	// ReasonNoLeader means that a server knows no leader.
	ReasonNoLeader Reason = iota + 1
	// ReasonNoPath means that a server reaches no server of the request's datacenter.
	ReasonNoPath
	// ReasonEmptyRequest means that a server found nothing to do in a request.
	ReasonEmptyRequest
	// ReasonMalformed means that a command is damaged.
	ReasonMalformed
	// ReasonMalformedSet means that a server has no part in the bootstrap vote that it was asked for.
	ReasonMalformedSet
	// ReasonNoHistory means that the history is off.
	ReasonNoHistory
	// ReasonClientLimited means that a rate limit for single clients refused the request. Another client may succeed.
	ReasonClientLimited
	// ReasonUnknownToken means that the request's token does not exist.
	ReasonUnknownToken
	// ReasonNeedsUpgrade means that the request needs a higher format level than a server or the cluster has.
	ReasonNeedsUpgrade
	// ReasonUnreadable means that a server cannot decode a request, probably because it is of a later release. Another
	// server may succeed. An agent that finds none responds with ReasonNeedsUpgrade.
	ReasonUnreadable
	// ReasonMayBeApplied comes with NotLeader. The server has passed a Repeatable write on before it lost its leader.
	ReasonMayBeApplied
	// ReasonDamaged comes with Failed. The server works, but cannot read the part of its state that the query needs.
	ReasonDamaged
	// ReasonDisksFull comes with Overloaded. The servers have no room for the write, so an early retry is in vain.
	ReasonDisksFull
	// ReasonIncomplete comes with OK. A server that has returned alone cannot apply the end of its log, so what the result
	// lacks may exist.
	ReasonIncomplete
)

// Why returns the reason for a failure, or 0 if no receiver needs one.
func (s *Response) Why() Reason {
	if s.Reason != 0 || s.Err == "" {
		return s.Reason
	}
	return reasonInText(s.Code, s.Err)
}

// reasonInText knows the texts that imply a reason. A response with such a text is sent without the field Reason, so
// the strings here must never change.
func reasonInText(code Code, text string) Reason {
	switch {
	case text == "No cluster leader":
		return ReasonNoLeader
	case text == "No path to datacenter":
		return ReasonNoPath
	case text == "the request asks for nothing":
		return ReasonEmptyRequest
	case strings.HasPrefix(text, "unknown operator request"),
		strings.HasPrefix(text, "wire: malformed message") && strings.Contains(text, " of unknown kind "):
		return ReasonUnreadable
	case strings.HasPrefix(text, "wire: malformed message"):
		return ReasonMalformed
	case text == "malformed set of servers":
		return ReasonMalformedSet
	case strings.HasPrefix(text, "History is off"):
		return ReasonNoHistory
	case code == Refused && strings.HasSuffix(text, " this change: upgrade all servers first"):
		return ReasonNeedsUpgrade
	case code == Busy && strings.HasPrefix(text, "RPC rate limit exceeded for this client"):
		return ReasonClientLimited
	case code == Denied && text == "ACL not found":
		return ReasonUnknownToken
	}
	return 0
}
