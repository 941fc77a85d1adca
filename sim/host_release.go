package sim

import (
	"slices"
	"strings"

	"concord/catalog/level"
	"concord/node"
	"concord/raft"
	"concord/transport"
	"concord/wire"
)

// release is the release that a server runs during an upgrade. An earlier release is this release's node with a lower
// Config.Level. Releases before concord.4 neither tell nor record levels, so the host keeps all of that from the rest of
// the cluster.
type release struct {
	level          uint8 // 0: the run has no upgrade
	predatesLevels bool
	formerTerms    map[uint64]bool // whose leader predates levels; all servers share the map
}

// configureRelease gives a server that starts its release, and what its data directory says of the former one.
func (h *Host) configureRelease(c *node.Config, found *node.Disk) {
	if h.runs.level == 0 {
		return
	}
	files := h.disk.files
	c.Level = h.runs.level
	if h.runs.predatesLevels {
		if files[node.SavedFormer] == nil || c.Level == level.Concord2 { // as package datadir finds it later
			files[node.SavedFormer] = []byte(level.Name(c.Level))
		}
		c.FormerLevel = c.Level // it writes all that it knows
		return
	}
	if lastIndex(*found) == 0 {
		files[node.SavedFormer] = []byte("none")
	}
	c.FormerLevel = level.Named(strings.TrimSpace(string(files[node.SavedFormer])))
}

// hideLevel removes from a message of Raft what the host's release does not send.
func (h *Host) hideLevel(e *transport.Envelope) {
	if !h.runs.predatesLevels {
		return
	}
	m, err := wire.DecodeRaft(e.Payload)
	h.w.checks.verify("wire", err)
	if m.Level = 0; h.runs.level < level.Concord3 {
		m.Cluster, m.ToAddress = "", ""
	}
	e.Payload = wire.AppendRaft(nil, &m)
}

// skipRecords makes empty entries of the records of levels that the host's release skips, and of those that their
// leader's release would not have written.
func (h *Host) skipRecords(entries []raft.Entry) []raft.Entry {
	if h.runs.level == 0 {
		return entries
	}
	entries = slices.Clone(entries)
	for i, e := range entries {
		if wire.IsLevels(e.Data) && (h.runs.predatesLevels || h.runs.formerTerms[e.Term]) {
			entries[i] = raft.Entry{Index: e.Index, Term: e.Term, Type: raft.EntryNoop}
		}
	}
	return entries
}

// refusesUnknown responds to a request about upgrades, if the host leads with a release that does not know it.
func (h *Host) refusesUnknown(e *transport.Envelope) bool {
	if !h.runs.predatesLevels || h.role.role != raft.Leader || !isRPC(e, requestMark) {
		return false
	}
	req, _ := wire.DecodeRequest(e.Payload[1:]) // the node deals with a malformed one
	switch req.Procedure.(type) {
	case *wire.FinishUpgrade, *wire.UpgradeStatus:
		h.Send(node.ResponseEnvelope(node.Origin{Peer: e.From, ID: req.ID},
			&wire.Response{Code: wire.Refused, Err: "unknown operator request"}))
		return true
	}
	return false
}

// skipCopy takes the version of an agent's copy out of a read, if the host's release does not know that field.
func (h *Host) skipCopy(e *transport.Envelope) {
	if h.runs.level == 0 || h.runs.level >= level.Concord5 || !isRPC(e, requestMark) {
		return
	}
	if req, err := wire.DecodeRequest(e.Payload[1:]); err == nil && req.Read != nil && req.Read.Copy != nil {
		req.Read.Copy, req.Read.CopyAge = nil, 0
		e.Payload = wire.AppendRequest([]byte{requestMark}, &req)
	}
}
