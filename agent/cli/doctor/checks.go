package doctor

import "fmt"

var takenCheckRule = rule{"check-taken", Warning,
	"At an agent that you named, two programs send heartbeats for TTL checks with the same ID.",
	each(func(v *view) string {
		if taken := v.self.Stats["agent"]["checks_taken"]; taken != "" {
			return fmt.Sprintf("At %s, two checks were given the same ID: %s.", v.name(), taken)
		}
		return ""
	}), nil,
	"Give each check an ID of its own, and deregister the check that is named here."}
