package runner

import (
	"crypto/sha256"
	"encoding/hex"

	"concord/gossip"
	"concord/swim"
)

// derivedIDSize is how many bytes of a hash make an ID. Each claim carries the ID, so it is shorter than a UUID.
const derivedIDSize = 8

// deriveID gives an ID to a member that has none, because swim tells two live members of one name apart only by their
// IDs. Two such members have different addresses. A random ID would do that too, but it would make each restart in
// place look like another node. The name is part of the ID because another member may get the address later.
func deriveID(cfg *gossip.Config) {
	own := &cfg.Swim
	sum := sha256.Sum256([]byte(own.Addr.String() + " " + own.Name))
	own.ID = hex.EncodeToString(sum[:derivedIDSize])
	if own.Former.Name != "" && own.Former.Name != own.Name {
		// The claim that the former name has left carries the new ID, which may lose a tie against the former one.
		own.Incarnation++
	}
	admit := cfg.Admit
	cfg.Admit = func(p *swim.Packet, stream bool) bool {
		return !isOwnChallenge(own, p) && (admit == nil || admit(p, stream))
	}
}

// isOwnChallenge reports whether a packet is this member's own ping of another holder of its name. The ping comes back
// if the member has moved, and its old address still leads to it. An ack would make the member give way to itself.
func isOwnChallenge(own *swim.Config, p *swim.Packet) bool {
	return p.Message.Type == swim.MsgPing && p.Message.Join && p.Addr == own.Addr
}
