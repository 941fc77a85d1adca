package doctor

import "fmt"

var takenCheckRule = rule{"check-taken", Warning,
	"At an agent that you named, a service has lost its last check to a definition with the same check ID.",
	each(func(v *view) string {
		if taken := v.self.Stats["agent"]["checks_taken"]; taken != "" {
			return fmt.Sprintf("At %s, a service counts as healthy without any check: %s.", v.name(), taken)
		}
		return ""
	}), nil,
	"Give each check an ID of its own, and register the service again. If the service needs no check, register it again " +
		"without the check."}
