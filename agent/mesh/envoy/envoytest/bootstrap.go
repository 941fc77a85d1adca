package envoytest

import "fmt"

// CompareBootstrap tells what differs between the recorded bootstrap and another one.
func (s *Scenario) CompareBootstrap(now map[string]any) Difference {
	d := Difference{Type: "Bootstrap"}
	d.compare("", tidy(s.Bootstrap), tidy(withTagNames(now)))
	return d
}

// withTagNames leaves of a bootstrap's statistics tags only the names, and the values that are fixed.
func withTagNames(now map[string]any) map[string]any {
	if stats, ok := now["stats_config"].(map[string]any); ok {
		var tags []any
		list, _ := stats["stats_tags"].([]any)
		for _, t := range list {
			tag, _ := t.(map[string]any)
			if value := tag["fixed_value"]; value != nil {
				tags = append(tags, fmt.Sprintf("%v = %v", tag["tag_name"], value))
			} else {
				tags = append(tags, tag["tag_name"])
			}
		}
		stats["stats_tags"] = tags
	}
	return now
}
