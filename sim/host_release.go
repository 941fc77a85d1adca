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

// A server of the former release is this release's node with a lower Config.Level. Releases before concord.4 neither
// tell nor record levels, so the host keeps all of that from the rest of the cluster.

// predatesLevels tells whether the host runs such a release.
func (h *Host) predatesLevels() bool {
	u := h.w.upgrade
	return u != nil && h.server && u.former < level.Concord4 && !h.w.Options.Upgrade.RecordsLevels &&
		u.Runs(h.raftID()) < level.Newest
}

// configureRelease gives a server that starts its release, and what its data directory says of the former one.
func (h *Host) configureRelease(c *node.Config, found *node.Disk) {
	u, files := h.w.upgrade, h.disk.files
	if u == nil || !h.server {
		return
	}
	if u.Runs(h.raftID()) == 0 {
		u.Installed(h.raftID(), u.ofNewServer(h))
	}
	c.Level = u.Runs(h.raftID())
	if h.predatesLevels() {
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
	if !h.predatesLevels() {
		return
	}
	m, err := wire.DecodeRaft(e.Payload)
	h.w.checks.verify("wire", err)
	if m.Level = 0; h.w.upgrade.former < level.Concord3 {
		m.Cluster, m.ToAddress = "", ""
	}
	e.Payload = wire.AppendRaft(nil, &m)
}

// skipRecords makes empty entries of the records of levels that the host's release skips, and of those that their
// leader's release would not have written.
func (h *Host) skipRecords(entries []raft.Entry) []raft.Entry {
	if h.w.upgrade == nil {
		return entries
	}
	entries = slices.Clone(entries)
	for i, e := range entries {
		if wire.IsLevels(e.Data) && (h.predatesLevels() || h.w.upgrade.formerTerms[e.Term]) {
			entries[i] = raft.Entry{Index: e.Index, Term: e.Term, Type: raft.EntryNoop}
		}
	}
	return entries
}

// refusesUnknown responds to a request about upgrades, if the host leads with a release that does not know it.
func (h *Host) refusesUnknown(e *transport.Envelope) bool {
	if !h.predatesLevels() || h.role.role != raft.Leader || !isRPC(e, requestMark) {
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
	if h.w.upgrade == nil || !h.server || h.w.upgrade.Runs(h.raftID()) >= level.Concord5 || !isRPC(e, requestMark) {
		return
	}
	if req, err := wire.DecodeRequest(e.Payload[1:]); err == nil && req.Read != nil && req.Read.Copy != nil {
		req.Read.Copy, req.Read.CopyAge = nil, 0
		e.Payload = wire.AppendRequest([]byte{requestMark}, &req)
	}
}
