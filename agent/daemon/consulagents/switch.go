package consulagents

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/daemon/consulagents/pool"
	"concord/internal/loglimit"
	"concord/internal/sys/sleep"
)

// Switch serves Consul's agents while it is on. While it is off it has no goroutine.
type Switch struct {
	agent Agent
	log   *loglimit.Log
	on    atomic.Pointer[service] // nil: it is off

	looks   atomic.Int32 // that are wanted; one goroutine works them off
	knocked atomic.Int64 // when a knock last led to a look, in seconds since 1970
	inWAN   atomic.Pointer[sighting]

	turning sync.Mutex
	closed  bool
}

// idleTime is the time between two looks whether there are agents left. Knocks lead to a look as seldom.
const idleTime = 30 * time.Second

// New returns a switch that is off.
func New(a Agent) *Switch { return &Switch{agent: a, log: loglimit.New(a.Logger())} }

// Start turns it on if the configuration says so. Without the key, it is as it was when the server last ran.
func (s *Switch) Start() error {
	switch wanted := s.agent.Wanted(); {
	case wanted == nil && s.agent.Remembered() == "", wanted != nil && !*wanted:
		return nil
	case wanted != nil:
		if _, certified := s.agent.Certs().Incoming(); !certified && !s.agent.Node().ACL.Enabled {
			s.agent.Logger().Warn("agent: with consul_agents = true, anyone who can connect to the server port can " +
				"read and change everything, even without the gossip key: enable ACLs or verify_incoming")
		}
	}
	return s.turnOn()
}

// Close turns it off for good.
func (s *Switch) Close() error {
	s.turning.Lock()
	defer s.turning.Unlock()
	s.closed = true
	s.turnOff()
	return nil
}

func (s *Switch) turnOn() error {
	s.turning.Lock()
	defer s.turning.Unlock()
	if s.closed || s.on.Load() != nil {
		return nil
	}
	if s.agent.Remembered() == "" {
		if err := s.agent.Remember("\n"); err != nil {
			return err
		}
	}
	on, err := openService(s.agent)
	if err != nil {
		return err
	}
	if on.pool, err = pool.Open(on.ctx, s.agent, on.redirects); err != nil {
		on.close()
		return err
	}
	s.on.Store(on)
	s.agent.Logger().Info("agent: this server also serves Consul agents")
	if s.agent.Wanted() == nil {
		go s.awaitLast(on)
	}
	return nil
}

// turnOff needs s.turning.
func (s *Switch) turnOff() {
	if on := s.on.Swap(nil); on != nil {
		on.close()
		on.pool.Close()
	}
}

// look turns the switch on if the key is not set, and the catalog has Consul's agents. It does not wait.
func (s *Switch) look() {
	if s.agent.Wanted() != nil || s.looks.Add(1) > 1 {
		return
	}
	go func() {
		for wanted := s.looks.Load(); wanted > 0; wanted = s.looks.Add(-wanted) {
			marked, err := s.agent.Marked(s.agent.Context())
			if err == nil && len(marked) > 0 {
				err = s.turnOn()
			}
			if err != nil && s.agent.Context().Err() == nil {
				s.log.Warn("agent: failed to discover or serve Consul agents", "error", err)
			}
		}
	}()
}

// awaitLast turns the switch off when the last agent is gone from the pool, and from the catalog.
func (s *Switch) awaitLast(on *service) {
	for sleep.For(on.ctx, idleTime) {
		if on.pool.HasAgents() {
			continue
		}
		ctx, cancel := context.WithTimeout(on.ctx, idleTime)
		marked, err := s.agent.Marked(ctx)
		cancel()
		if err != nil || len(marked) > 0 {
			continue
		}
		s.turning.Lock()
		on.pool.Leave()
		s.turnOff()
		err = s.agent.Remember("")
		s.turning.Unlock()
		s.agent.Logger().Info("agent: no Consul agents remain, so this server stops serving them")
		if err != nil {
			s.log.Warn("agent: failed to remove the saved addresses of Consul agents", "error", err)
		}
		s.look() // a restore may have come meanwhile
	}
}
