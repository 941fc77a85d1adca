package chain

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"concord/protocol"
)

// member is a node of the paper's primary-backup protocol. The first node is the primary. It sends each write to all
// backups at once, and also serves all reads.
type member struct {
	replica
	acked []int // by the place of each node
}

// StartPrimaryBackup is a protocol.Protocol.
func (c Config) StartPrimaryBackup(env *protocol.Env) (protocol.Node, error) {
	r, err := c.replica(env)
	return &member{r, make([]int, len(env.Peers))}, err
}

// Role implements protocol.Specialist.
func (m *member) Role() protocol.Role {
	if m.place > 0 {
		return protocol.Role{Name: "backup"}
	}
	return protocol.Role{Name: "primary", Reads: true, Writes: true}
}

func (m *member) OnRequest(c *protocol.Call) {
	switch value, writes := strings.CutPrefix(c.Request.(string), "write "); {
	case m.place > 0:
		c.Refuse(errors.New("ask the primary"))
	case writes:
		m.write(c, value)
		m.replicate()
	default: // a backup that takes over must have the value, so the read waits for earlier writes
		m.env.Charge(m.Query)
		m.waiters = append(m.waiters, waiter{c, m.Version, m.Value})
	}
	m.commitAcked()
}

func (m *member) replicate() {
	for _, backup := range m.env.Peers[1:] {
		m.sendState(backup)
	}
}

func (m *member) commitAcked() {
	m.acked[m.place] = m.Version
	m.commit(slices.Min(m.acked))
}

func (m *member) OnMessage(from protocol.Addr, data []byte) {
	var got state
	switch place := slices.Index(m.env.Peers, from); {
	case place < 0 || json.Unmarshal(data, &got) != nil:
	case got.Type == "state":
		m.adopt(got)
		m.acknowledge()
	case got.Type == "ack":
		m.acked[place] = max(m.acked[place], got.Version)
		m.commitAcked()
	}
}

func (m *member) OnTimer() {
	if m.env.SetTimer(resend); len(m.waiters) > 0 {
		m.replicate()
	}
}
