package snapshot

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"concord/swim"
)

// To Serf and to earlier releases these lines are comments. Each has one peer in the form of swim.FormatPeers.
const (
	// keyMember adds the ID to the "alive" line before it.
	keyMember = "# member"
	// keyFailed follows the "not-alive" line of a member that has failed.
	keyFailed = "# failed"
)

// maxFailed bounds the remembered failed members. Those that failed last stay.
const maxFailed = 128

func peerLine(key string, p swim.Peer) string {
	return key + ": " + strings.TrimSuffix(swim.FormatPeers([]swim.Peer{p}), "\n")
}

// Peers returns the members to rejoin: the live ones, and then the failed ones. It begins after the agent's own name,
// so that agents that start together do not all ask the same member.
func (s *State) Peers(own string) (peers []swim.Peer) {
	names := slices.Sorted(maps.Keys(s.Alive))
	first, _ := slices.BinarySearch(names, own)
	for _, name := range slices.Concat(names[first:], names[:first]) {
		peers = append(peers, s.peer(name))
	}
	for _, p := range slices.Backward(s.failed) {
		p.Lost = len(peers) > 0 // The pool has not gone on without the last member that failed.
		peers = append(peers, p)
	}
	return peers
}

func (s *State) peer(name string) swim.Peer {
	return swim.Peer{Name: name, ID: s.ids[name], Addr: s.Alive[name]}
}

func (s *State) applyPeer(key, value string) {
	for _, p := range swim.ParsePeers(value) {
		if key == keyFailed {
			s.forget(p.Name)
			s.failed = append(s.failed[max(0, len(s.failed)+1-maxFailed):], p)
		} else if s.Alive[p.Name] == p.Addr {
			if s.ids == nil {
				s.ids = map[string]string{}
			}
			s.ids[p.Name] = p.ID
		}
	}
}

func (s *State) forget(name string) {
	delete(s.Alive, name)
	delete(s.ids, name)
	s.failed = slices.DeleteFunc(s.failed, func(p swim.Peer) bool { return p.Name == name })
}

func (s *State) hasFailed(name string) bool {
	return slices.ContainsFunc(s.failed, func(p swim.Peer) bool { return p.Name == name })
}

// SetMember remembers the state of another member. A failed one is kept, because it may be alive behind a partition.
func (s *File) SetMember(m swim.Member) error {
	p := swim.Peer{Name: m.Name, ID: m.ID, Addr: m.Addr, Lost: m.State == swim.StateDead}
	switch {
	case m.State.IsLive():
		if err := s.SetAlive(p.Name, p.Addr); err != nil || s.state.ids[p.Name] == p.ID {
			return err
		}
		return s.add(false, peerLine(keyMember, p))
	case m.State != swim.StateDead:
		return s.SetGone(p.Name)
	case s.state.Alive[p.Name].IsValid():
		return errors.Join(s.SetGone(p.Name), s.add(false, peerLine(keyFailed, p)))
	}
	return nil
}
