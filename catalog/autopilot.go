package catalog

import (
	"bytes"

	"concord/catalog/acl"
	"concord/internal/field"
	"concord/raft/autopilot"
)

// AutopilotConfig is the replicated configuration of autopilot (/v1/operator/autopilot/configuration).
type AutopilotConfig struct {
	autopilot.Config
	RaftIndex
	AutopilotExtras
}

// AutopilotExtras are settings that only Consul Enterprise heeds. Clients get them back.
type AutopilotExtras struct {
	RedundancyZoneTag       string
	DisableUpgradeMigration bool
	UpgradeVersionTag       string
}

func (a *AutopilotConfig) Fields(c *field.Coder) {
	a.Config.Fields(c)
	a.indexes(c)
	c.Since(sinceSessionChecks)
	c.String(&a.RedundancyZoneTag)
	c.Bool(&a.DisableUpgradeMigration)
	c.String(&a.UpgradeVersionTag)
}

// autopilotKey is where the autopilot configuration is.
var autopilotKey = key(tableConfig, "autopilot")

func configRow(k, value []byte) (row, error) {
	switch {
	case bytes.Equal(k, autopilotKey):
		return archivedRow[AutopilotConfig](k, value)
	case bytes.Equal(k, authorityKey):
		return archivedRow[Authority](k, value)
	case bytes.Equal(k, authorityConfigKey):
		return archivedRow[AuthorityConfig](k, value)
	case bytes.Equal(k, foundingKey):
		return archivedRow[Founding](k, value)
	case bytes.Equal(k, virtualRangesKey):
		return localRow[AddressPlan](k, value) // only an archive with virtual addresses has it
	case bytes.Equal(k, aclStartKey):
		return localRow[aclStart](k, value) // the tokens of an archive say it again
	}
	return row{}, ErrVersion
}

// SetAutopilot replaces the autopilot configuration. With CAS it does so only if Config.ModifyIndex is the current one.
type SetAutopilot struct {
	Config AutopilotConfig
	CAS    bool
}

func (s *SetAutopilot) Fields(c *field.Coder) {
	c.Record(&s.Config)
	c.Bool(&s.CAS)
}

func (*SetAutopilot) validate() error { return nil }
func (*SetAutopilot) prepare() error  { return nil }

func (*SetAutopilot) home() Home { return HomeHere }

func (*SetAutopilot) permit(_ *applier, by *Rights) error {
	return by.Need(acl.Operator, acl.Write, "")
}

func (c *SetAutopilot) apply(a *applier) Result {
	old := find[AutopilotConfig](&a.reader, autopilotKey)
	config := c.Config
	config.RaftIndex = RaftIndex{CreateIndex: a.index, ModifyIndex: a.index}
	current := uint64(0)
	if old != nil {
		current = old.ModifyIndex
		config.CreateIndex = old.CreateIndex
	}
	if c.CAS && c.Config.ModifyIndex != current {
		return Result{}
	}
	record := encode(&config)
	if old == nil || !sameBody(record, encode(old)) {
		a.set(autopilotKey, record)
		a.touch(Topic{Kind: TopicAutopilot})
	}
	return Result{OK: true}
}

// AutopilotQuery reads the autopilot configuration: *AutopilotConfig, nil if never set.
type AutopilotQuery struct{}

func (*AutopilotQuery) Fields(*field.Coder) {}

func (*AutopilotQuery) topics() []Topic { return []Topic{{Kind: TopicAutopilot}} }
func (*AutopilotQuery) effort() Effort  { return Light }

func (*AutopilotQuery) redact(s *redactor, v any) any { return s.demand(v, acl.Operator, acl.Read, "") }

func (q *AutopilotQuery) run(r *reader) Answer {
	return r.answer(q, find[AutopilotConfig](r, autopilotKey))
}
