package config

import (
	"fmt"
	"slices"

	"concord/agent/mesh/envoy/bootstrap"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/entry/entrytext"
)

func (b *builder) entryKeys() []key {
	return []key{{name: "config_entries.bootstrap", to: &b.entries, reloads: true,
		help: "Config entries that the leader of the primary datacenter writes, unless they already exist. It does so " +
			"when it is elected, and at each of its reloads."},
		{name: "default_intention_policy", to: &b.out.Agent.HTTP.IntentionPolicy, shown: "DefaultIntentionPolicy",
			help: "The decision for a connection that no intention matches: allow or deny; by default acl.default_policy."}}
}

func (b *builder) configEntries() {
	h := &b.out.Agent.HTTP
	if h.PrimaryDatacenter = b.primary; !slices.Contains([]string{"", "allow", "deny"}, h.IntentionPolicy) {
		b.invalid("default_intention_policy", "unsupported value %q: use allow or deny", h.IntentionPolicy)
	}
	for i, values := range b.entries {
		e, err := entrytext.Values(values)
		if err == nil {
			err = entry.Finish(e)
		}
		var record *catalog.ConfigEntry
		if err == nil {
			record, err = catalog.NewConfigEntry(e)
		}
		at := fmt.Sprintf("config_entries.bootstrap[%d]", i)
		if err != nil {
			b.invalid(at, "%v", err)
			continue
		}
		if err := bootstrap.Check(e); err != nil { // an earlier release may have written it long ago
			b.warn("%s is not written: %v", at, err)
			continue
		}
		b.out.Agent.Node.ConfigEntries = append(b.out.Agent.Node.ConfigEntries, *record)
	}
}
