package envoytest

import "fmt"

// CompareBootstrap tells what differs between the recorded bootstrap and another one. Recorded statistics tags are only
// names, and those with a fixed value have that.
func (s *Scenario) CompareBootstrap(now map[string]any) Difference {
	d := Difference{Type: "Bootstrap"}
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
	d.compare("", tidy(s.Bootstrap), tidy(now))
	return d
}
