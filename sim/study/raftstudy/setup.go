package raftstudy

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"concord/internal/setting"
	"concord/raft"
	"concord/raft/autopilot"
	"concord/sim/study"
)

type setup struct {
	study.Chosen
	Scenario string `options:"failover,load,join,partition" about:"what happens to the cluster"`
	Events   study.Events
	WarmUp   time.Duration `about:"time under load before time zero, from the first commit on; with events 1s by default"`
	Servers  int           `about:"number of voters"`
	Duration time.Duration `about:"simulated time from time zero on; a failover without load ends earlier if it succeeds"`
	study.Network
	study.Costs
	Sockets      socketSettings
	Retransmit   bool   `about:"as in TCP, a lost message is sent again, and holds up those behind it; off: it is gone"`
	LeaderRegion string `about:"region of the first leader, with a matrix of latencies; any: the seed chooses a server"`

	Disk        study.Span    `about:"time of a write with its fsync, or of a read: 5ms, a range such as 12ms-17ms, or none"`
	QuorumSizes raft.Flexible `about:"majority, or how many voters elect and how many commit, such as 4/2"`
	Raft        raft.Config
	Autopilot   autopilot.Config
	Failover    failoverSettings
	Load        loadSettings
	Keys        keySettings
	Join        joinSettings
	Partition   partitionSettings

	preset  raft.Config
	single  setting.List // the settings for single servers
	mayLead []int        // the indexes of the servers that may be the first leader

	clientRegions []int    // the rows of the matrix to which the clients are assigned in turn; nil: clients have no sites
	emptySites    []string // the regions for which there are too few clients

	program     func(*host) program // nil: Raft
	leaderless  bool                // the program cannot tell whether it leads
	specialists bool                // the program's roles say which server takes a request
	readers     []string            // the roles that take reads at first
}

const anyRegion = "any"

// Bounds that keep a run within minutes, and within the memory of a small machine.
const (
	maxServers    = 99
	maxMessages   = 2e7
	maxBytes      = 1e11
	maxWriteBytes = 8 << 20
	maxClients    = 10_000
	maxCost       = 10 * time.Second
)

// Resolve is that of study.Setup.
func (s *setup) Resolve(given func(string) bool) error {
	s.deriveTimeouts(given)
	s.Load.deriveRates(given)
	s.Keys.derive(given)
	if s.Raft.MaxClockDriftPercent == 0 {
		s.Raft.MaxClockDriftPercent = raft.None
	}
	if s.Events != nil && !given("warm-up") {
		s.WarmUp = time.Second
	}
	if s.is(failover) && s.WarmUp == 0 {
		s.Load.Writes, s.Load.Reads = 0, 0
	}
	if s.Events != nil || !s.is(failover) && !given("failures") {
		s.Failover.Failures = 0
	}
	if s.joiners() == 0 {
		s.Join = joinSettings{}
	}
	s.Raft.Quorums = s.QuorumSizes
	s.deriveTimeScale(given)
	err := errors.Join(s.placeClients(), s.validate(), s.placeLeader())
	if err == nil {
		err = s.chooseProtocol()
	}
	return errors.Join(s.refuseIneffective(given), err)
}

func (s *setup) placeLeader() (err error) {
	s.mayLead = nil
	if servers := min(s.Servers, maxServers); s.LeaderRegion == anyRegion || s.RegionOf(0) == "" {
		for i := range servers {
			s.mayLead = append(s.mayLead, i)
		}
	} else if s.mayLead, err = s.HostsIn(s.LeaderRegion, servers); err != nil {
		return fmt.Errorf("leader-region: %w", err)
	}
	return nil
}

// Size is that of study.Sized.
func (s *setup) Size() (string, int) { return "servers", s.Servers + s.joiners() }

// SetServers is that of study.Uneven.
func (s *setup) SetServers(single setting.List) error {
	if err := setting.Raft.Apply(single, &raft.Config{}); err != nil {
		return err
	}
	s.single = single
	_, servers := s.Size()
	for i := range servers {
		alike := *s
		alike.Raft = s.configOf(i)
		if err := alike.validate(); err != nil {
			return fmt.Errorf("%v: %w", single, err)
		}
	}
	return nil
}

func (s *setup) configOf(server int) raft.Config {
	cfg := s.Raft
	setting.Raft.Configure(s.single, setting.Numbered(server), &cfg)
	return cfg
}

// deriveTimeouts keeps the preset's proportions between the election timeout and the times that are not given.
func (s *setup) deriveTimeouts(given func(string) bool) {
	c := &s.Raft
	scale := func(name string, d *time.Duration) {
		if !given(name) {
			*d = max(1, time.Duration(float64(*d)/float64(s.preset.ElectionTimeout)*float64(c.ElectionTimeout)))
		}
	}
	scale("election-spread", &c.ElectionSpread)
	scale("heartbeat-interval", &c.HeartbeatInterval)
	scale("lease-timeout", &c.LeaseTimeout)
	if !given("lease-timeout") && c.LeaseTimeout <= c.HeartbeatInterval {
		c.LeaseTimeout = c.ElectionTimeout
	}
	if c.ElectionSpread == 0 {
		c.ElectionSpread = raft.None
	}
}

// settingNames turns the names in the errors of package raft into those of the settings.
var settingNames = strings.NewReplacer("raft: ", "", "ElectionTimeout", "election-timeout", "HeartbeatInterval",
	"heartbeat-interval", "LeaseTimeout", "lease-timeout", "MaxClockDriftPercent", "max-clock-drift-percent")

func (s *setup) validate() error {
	least := map[string]int{failover: 2, load: 1, join: 1, partition: 3}[s.Scenario]
	if s.Events != nil {
		least = 1
	}
	if s.Load.ReadAt == "follower" {
		least = max(least, 2)
	}
	switch {
	case s.Servers < least || s.Servers > maxServers:
		return fmt.Errorf("servers must be %d to %d for these settings", least, maxServers)
	case s.Duration <= 0 || s.Raft.ElectionTimeout <= 0:
		return errors.New("duration and election-timeout must be positive")
	case s.Failover.Failures >= s.Servers || s.is(failover) && s.Failover.Failures == 0:
		return errors.New("failures must be fewer than the servers, and at least 1 in a failover")
	case s.WarmUp > 0 && s.prepared():
		return errors.New("load would disturb what logs=different and timers=fresh prepare: leave out those or warm-up")
	case s.WarmUp > study.MaxDuration:
		return fmt.Errorf("warm-up must be at most %v", study.MaxDuration)
	case max(s.SendCost, s.ReceiveCost, s.RequestCost, s.KibCost) > maxCost:
		return fmt.Errorf("a cost must be at most %v", maxCost)
	case s.Partition.Heal >= s.Duration:
		return errors.New("heal must be shorter than duration, or none")
	case max(s.QuorumSizes.Election, s.QuorumSizes.Commit) > s.Servers:
		return fmt.Errorf("quorums=%v needs more than %d servers", s.QuorumSizes, s.Servers)
	}
	err := errors.Join(s.Load.validate(s.shortestRoundTrip()+s.RequestCost), s.Keys.validate(), s.validateEvents(), s.validateSockets())
	if err != nil {
		return err
	}
	cfg := s.Raft.WithDefaults()
	cfg.ID = "any"
	configurations := []raft.Configuration{members(s.Servers)}
	for i := range s.joiners() {
		configurations = append(configurations, members(s.Servers+i+1))
	}
	if err := errors.Join(cfg.Validate(), raft.CheckQuorums(cfg.Quorums, configurations...)); err != nil {
		return errors.New(settingNames.Replace(err.Error()))
	}
	return s.checkSize()
}

func (s *setup) validateEvents() error {
	if s.Events == nil {
		return nil
	}
	for i, index := range s.Events.Joining(maxServers + 1) {
		if index != s.Servers+i {
			return fmt.Errorf("events: the servers that join follow the first %d without a gap, as in '1s join %s'",
				s.Servers, setting.Numbered(s.Servers))
		}
	}
	return s.Events.Check(study.Scope{Hosts: s.Servers + s.joiners(), Roles: true, Duration: s.Duration,
		Verbs: []study.Verb{study.Crash, study.Kill, study.Restart, study.Cut, study.Delay, study.Loss, study.Disk, study.Join}})
}

// settleTime is how long heartbeats and their responses take to reach a steady state.
func (s *setup) settleTime() time.Duration {
	return 2*s.Raft.HeartbeatInterval + 2*s.Latency.Longest()
}

func (s *setup) has(rule raft.Rules) bool { return s.Raft.Without&rule == 0 }
