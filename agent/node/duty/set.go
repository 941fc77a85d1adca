package duty

import (
	"net/netip"
	"slices"
	"time"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/prng"
	"concord/raft"
)

// Config has the settings of the duties. Most are those of node.Config, which explains them.
type Config struct {
	Name, Datacenter         string
	Closed, StrictSessionTTL bool
	Raft                     raft.Config
	ConfigEntries            []catalog.ConfigEntry
	VirtualRanges            catalog.VirtualRanges
	SwitchTime               time.Duration
	ReconnectTimeout         time.Duration // of the LAN pool
	Host                     netip.Addr    // of this server in that pool
	AllowedLAN               []netip.Prefix
	CoordinatePeriod         time.Duration
	BatchSize, MaxBatches    int // of coordinates

	ACLs, DefaultAllow bool
	InitialManagement  string
	// Primary names the primary datacenter. The flags say what this one takes from it.
	Primary                                                           string
	ReplicatesEntries, ReplicatesACLs, ReplicatesTokens, CachesTokens bool
	// TokenTTL is how long a cached token is used without a refresh. DenyWhenDown then deletes it.
	TokenTTL     time.Duration
	DenyWhenDown bool
}

// Host has what the duties need. All of them get the Server, and each of the other fields goes to a few.
type Host struct {
	Server     Server
	Pool       Pool
	Roster     Roster
	Foreign    *ForeignPool
	Secondary  Secondary
	Federation Federation
	// OtherRanges finds a server that is configured with other virtual IP ranges. Its name may be unknown.
	OtherRanges func() (name string, found bool)
	// NewLog reports whether the Raft log is that of a new cluster, and has no command yet.
	NewLog func() bool
	Rand   *prng.Rand
}

// Set has one duty of each kind. Its server calls their Duty methods, in an order of its own.
type Set struct {
	Config                             Config // may be replaced between two inputs
	Reconciler                         *Reconciler
	Coordinates                        *CoordinateWriter
	Sessions, LockDelays, Keys, Tokens *Expiry
	InitialACLs                        *InitialACLs
	InitialEntries, VirtualIPs         Duty
	Gateways                           *Gateways
	ACLReplica                         *ACLReplica
	EntryReplica                       *EntryReplica
	TokenCache                         *TokenCache
	History                            *History
	Primary                            *PrimaryWatch
}

// NewSet returns the duties of a server that does not lead yet. history tells whether its state keeps a history.
func NewSet(cfg Config, h Host, history bool) *Set {
	s := &Set{Config: cfg}
	b := base{h.Server, &s.Config, never}
	s.Reconciler = &Reconciler{base: b, pool: h.Pool, roster: h.Roster, foreignPool: h.Foreign}
	s.Coordinates = &CoordinateWriter{base: b, pending: map[string]catalog.Coordinate{}}
	s.Sessions = newExpiry(b, table{"sessions", &catalog.SessionsQuery{}, sessionTimeouts})
	s.LockDelays = newExpiry(b, table{"lock-delays", &catalog.LockDelaysQuery{}, lockDelayTimeouts})
	s.Keys = newExpiry(b, table{"keys", &catalog.KeyTTLsQuery{}, keyTimeouts})
	s.Tokens = newExpiry(b, table{"tokens", &catalog.TokensQuery{Expiring: true}, tokenTimeouts})
	s.InitialACLs, s.InitialEntries = &InitialACLs{base: b, rng: h.Rand, newLog: h.NewLog}, &initialEntries{base: b}
	s.Gateways, s.VirtualIPs = &Gateways{b}, &rangeWriter{base: b, otherRanges: h.OtherRanges}
	s.Primary = &PrimaryWatch{base: b, host: h.Federation, changed: func() {
		s.ACLReplica.changedHere(replacedThere)
		s.EntryReplica.changedHere(replacedThere)
	}}
	s.TokenCache = &TokenCache{base: b, primary: s.Primary, secondary: h.Secondary}
	s.ACLReplica, s.EntryReplica = newACLReplica(b, s, h), newEntryReplica(b, s, h)
	s.TokenCache.replica = s.ACLReplica
	s.History = &History{base: b, on: history}
	return s
}

// OnTopics tells the duties of a leader which parts of the state have changed.
func (s *Set) OnTopics(l Leadership, topics []catalog.Topic) {
	nodes := slices.Contains(topics, catalog.Topic{Kind: catalog.TopicNodes})
	for _, t := range topics {
		switch {
		case t.Kind == catalog.TopicSession:
			s.Sessions.touched(t.Name)
		case t.Kind == catalog.TopicSessions:
			s.Sessions.changed()
		case t.Kind == catalog.TopicLockDelays:
			s.LockDelays.changed()
		case t.Kind == catalog.TopicKeyTTLs:
			s.Keys.changed()
		case t.Kind == catalog.TopicToken:
			s.InitialACLs.changed(t.Name)
			s.Tokens.tokenChanged(t.Name)
		case t.Kind == catalog.TopicTokens:
			s.Tokens.changed()
		case t.Kind == catalog.TopicConfigEntries && slices.Contains(entry.BoundBy, t.Name):
			s.Gateways.by(l.Now())
		case t.Kind == catalog.TopicHistoryConfig:
			s.History.by(l.Now())
		case nodes && t.Kind == catalog.TopicNode && s.Reconciler.concerns(t.Name),
			t.Kind == catalog.TopicService && t.Name == catalog.ConsulServiceName:
			s.Reconciler.repair()
		}
	}
}

// OnRestore tells the duties that an operator has replaced the state with an archive.
func (s *Set) OnRestore() {
	for _, e := range []*Expiry{s.Sessions, s.LockDelays, s.Keys, s.Tokens} {
		e.restored()
	}
	s.ACLReplica.changedHere(restoredHere)
	s.EntryReplica.changedHere(restoredHere)
	s.Reconciler.Soon()
}

// OnClockJump restarts the timeouts that the monotonic clock measures, because that clock may be wrong.
func (s *Set) OnClockJump() {
	s.Sessions.restartAll()
	s.LockDelays.restartAll()
	s.Keys.restartAll()
}

// OnPrimaryFound cuts the backoff after failed requests short, because the primary datacenter has servers again.
func (s *Set) OnPrimaryFound() {
	for _, b := range []*base{&s.ACLReplica.base, &s.EntryReplica.base, &s.TokenCache.base} {
		if b.at != never {
			b.by(b.s.Now())
		}
	}
}
