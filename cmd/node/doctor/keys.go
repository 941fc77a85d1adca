package doctor

import "fmt"

var keysFullRule = rule{"idempotency-full", Warning,
	"A token's share of the room for idempotency keys is full, or the whole room is.", once(fullKeyRoom), nil,
	"Find the tokens with the most writes in 'PROGRAM operator top'. Let their clients write less, or send no " +
		"Idempotency-Key. The room is free again after 10 to 20 minutes."}

// fullKeyRoom asks only servers, since client agents lack the metrics. So do earlier releases.
func fullKeyRoom(v *view) string {
	if share, ok := v.gauge("idempotency.share_bytes"); ok && share == 0 {
		return "The room for idempotency keys is full: every write with a new key gets 429."
	}
	if full, _ := v.gauge("idempotency.full_shares"); full > 0 {
		return fmt.Sprintf("Tokens have filled their share of the room for idempotency keys (%.0f of them): their writes "+
			"with a new key get 429.", full)
	}
	return ""
}
