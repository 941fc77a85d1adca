package raft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

func TestMalformedMessagesChangeNothing(t *testing.T) {
	t.Parallel()
	type message = raft.Message
	refused := func(name string, m message) {
		s := start(t)
		want := s.status()
		want.Garbage++
		require.Empty(t, s.do(func() { s.n.Step(s.now, m) }), name)
		require.Equal(t, want, s.status(), name)
	}
	for name, spoil := range map[string]func(*message){
		"for another server":  func(m *message) { m.To = "c" },
		"from itself":         func(m *message) { m.From = "a" },
		"from nobody":         func(m *message) { m.From = "" },
		"unknown type":        func(m *message) { m.Type = 99 },
		"no snapshot":         func(m *message) { m.Snapshot = nil },
		"no next cursor":      func(m *message) { m.Next = nil },
		"no voters":           func(m *message) { m.Snapshot.Config = raft.Configuration{} },
		"later configuration": func(m *message) { m.Snapshot.ConfigIndex = 10 },
		"later term":          func(m *message) { m.Snapshot.Term = 3 },
		"no term":             func(m *message) { m.Snapshot.Term = 0 },
		"huge index":          func(m *message) { m.Snapshot.Index = 1 << 62 },
		"no index":            func(m *message) { m.Snapshot.Index, m.Snapshot.ConfigIndex = 0, 0 },
		"append in term 0":    func(m *message) { m.Type, m.Term = raft.MsgAppend, 0 },
		"no previous term":    func(m *message) { m.Type, m.PrevIndex = raft.MsgAppend, 1 },
	} {
		m := chunk(0)
		spoil(&m)
		refused(name, m)
	}
	for name, entries := range malformedLogs {
		refused(name, message{Type: raft.MsgAppend, From: "b", To: "a", Term: 2, Entries: entries})
	}
}

// No server has one of the malformedLogs in term 2.
var malformedLogs = map[string][]raft.Entry{
	"a gap":                  {entry(1, 1), entry(3, 1)},
	"an entry of term 0":     {entry(1, 0)},
	"an entry of term 3":     {entry(1, 3)},
	"falling terms":          {entry(1, 2), entry(2, 1)},
	"no configuration":       {{Index: 1, Term: 1, Type: raft.EntryConfig}},
	"an empty configuration": {{Index: 1, Term: 1, Type: raft.EntryConfig, Config: &raft.Configuration{}}},
}

func TestNewRefusesAnInconsistentDisk(t *testing.T) {
	t.Parallel()
	for want, st := range map[string]raft.InitialState{
		"before the log's beginning":         {Snapshot: raft.SnapshotMeta{Index: 1}},
		"log begins at 2":                    {FirstIndex: 2},
		"configuration of 1 is not applied":  {ConfigIndex: 1},
		"term of applied entry 1 is missing": {Applied: 1},
		"the hard state only 0":              {Applied: 1, AppliedTerm: 1},
	} {
		_, err := raft.New(raft.Config{ID: "a"}, st, nil, 0)
		require.ErrorContains(t, err, want)
	}
	for name, entries := range malformedLogs {
		_, err := raft.New(raft.Config{ID: "a"}, raft.InitialState{HardState: raft.HardState{Term: 2}, Entries: entries}, nil, 0)
		require.ErrorContains(t, err, "initial state: entry", name)
	}
}

func TestNewRefusesEachWrongSetting(t *testing.T) {
	t.Parallel()
	for want, cfg := range map[string]raft.Config{
		"HeartbeatInterval must":        {HeartbeatInterval: -1},
		"ElectionSpread":                {ElectionSpread: -2},
		"MaxClockDriftPercent":          {MaxClockDriftPercent: 91},
		"MaxAppendBytes":                {MaxAppendBytes: -1},
		"MaxAppendEntries":              {MaxAppendEntries: -1},
		"MaxInflightBytes":              {MaxInflightBytes: -1},
		"MaxUncommittedBytes":           {MaxUncommittedBytes: -1},
		"CacheBytes":                    {CacheBytes: -1},
		"SnapshotTimeout":               {SnapshotTimeout: -1},
		"shorter than LeaseTimeout":     {ElectionTimeout: 1},
		"longer than HeartbeatInterval": {ElectionTimeout: 1, Without: raft.Leases},
	} {
		cfg.ID = "a"
		_, err := raft.New(cfg, raft.InitialState{}, nil, 0)
		require.ErrorContains(t, err, want)
	}
}

func TestBootstrapRefusesAWrongConfiguration(t *testing.T) {
	t.Parallel()
	for want, servers := range map[string][]raft.Server{
		"has no ID":        {{Suffrage: raft.Voter}},
		"unknown suffrage": {{ID: "a"}},
		"ascending order":  voters("aa").Servers,
		"without a voter":  nil,
	} {
		_, err := raft.Bootstrap(raft.Configuration{Servers: servers})
		require.ErrorContains(t, err, want)
	}
}
