package doctor

import (
	"fmt"

	"concord/agent/api/endpoint"
)

var keysFullRule = rule{"idempotency-full", Note,
	"A token's share of the room for idempotency keys is full, or the whole room is.",
	func(c *cluster) []string { return c.clients.keysFull }, nil,
	"Find the tokens with the most writes in 'PROGRAM operator top'. Let their clients write less, or send no " +
		"Idempotency-Key. The room is free again after 10 to 20 minutes."}

func fullKeyRoom(report *endpoint.ClientReport) []string {
	switch {
	case report.KeysFull:
		return []string{"The room for idempotency keys is full: every write with a new key gets 429."}
	case report.FullKeyShares > 0:
		return []string{fmt.Sprintf("Writes with a new idempotency key get 429 for %d of the tokens, whose share of the "+
			"room is full.", report.FullKeyShares)}
	}
	return nil
}
