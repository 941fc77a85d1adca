package doctor

import (
	"fmt"
	"slices"
)

const historyStatus = "/v1/history/status"

var historyOffRule = rule{"history-off", Note, "A datacenter records no history of changes.", historyOff, nil,
	`To record changes from now on, write {"Kind": "history"} with 'PROGRAM config write'. The history keeps old and ` +
		"deleted values for 72 hours. Writing the entry ends rollbacks to concord.2, so finish the upgrade first."}

// historyOff says nothing while a server runs a release without the history, because then the status cannot be read.
func historyOff(c *cluster) (found []string) {
	for _, v := range c.views {
		what := fmt.Sprintf("The history is off in %s: a deleted key cannot be brought back, and nothing records who "+
			"changed what.", v.self.Config.Datacenter)
		if v.known[historyStatus] && !v.history.Enabled && !slices.Contains(found, what) {
			found = append(found, what)
		}
	}
	return found
}
