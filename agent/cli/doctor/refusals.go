package doctor

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"concord/agent/api/endpoint"
)

// Refusals show that limits and ACLs work. As a note, they let no client stop a script that gates on the exit code.
var refusedWritesRule = rule{"writes-refused", Note,
	"The servers refuse most writes, and at least one a second: by a rate limit, by overload or by ACLs.",
	func(c *cluster) []string { return c.clients.refused }, nil,
	"See who is refused with 'PROGRAM operator top'. The error that they get names the cause. Raise or delete that " +
		"limit, repair the client, or give its token the permission."}

// checkRefusals looks at the last seconds, and then at the last minute. Rows by method have only writes, or none.
func (c *clients) checkRefusals(ctx context.Context, api API) {
	for _, window := range []string{"10s", "1m"} {
		var report endpoint.ClientReport
		query := url.Values{"by": {"method"}, "window": {window}}
		if getPart(ctx, api, "/v1/operator/clients", query, &report) != nil {
			return
		}
		var refused uint64
		for _, r := range report.Clients {
			refused += min(r.Refusals, r.Writes)
		}
		length, _ := time.ParseDuration(window) // both are valid
		if 2*refused > report.Total.Writes && float64(refused) >= length.Seconds() {
			c.refused = []string{fmt.Sprintf("The servers have refused %d of %d writes in the last %.0f seconds.", refused,
				report.Total.Writes, report.Seconds)}
			return
		}
	}
}
