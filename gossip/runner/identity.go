package runner

import (
	"crypto/sha256"
	"encoding/hex"

	"concord/swim"
)

// derivedIDSize is how many bytes of a hash make an ID. Each claim carries the ID, so it is shorter than a UUID.
const derivedIDSize = 8

// deriveID gives an ID to a member that has none, because swim tells two live members of one name apart only by their
// IDs. Two such members have different addresses. A random ID would do that too, but it would make each restart in
// place look like another node. The name is part of the ID because another member may get the address later.
func deriveID(own *swim.Config) {
	sum := sha256.Sum256([]byte(own.Addr.String() + " " + own.Name))
	own.ID = hex.EncodeToString(sum[:derivedIDSize])
	if own.Former.Name != "" && own.Former.Name != own.Name {
		// The claim that the former name has left carries the new ID, which may lose a tie against the former one.
		own.Incarnation++
	}
}
