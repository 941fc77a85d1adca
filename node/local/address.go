package local

import (
	"net/netip"
	"time"

	"concord/catalog"
	"concord/internal/tick"
)

// To the servers, a host that has lost its address looks like a host whose gossip port is closed. Only the agent can tell them
// apart. So the agent fails the instances at a lost address itself, and leaves serfHealth and the node's sessions alone.

// AddressCheckPrefix begins the ID of the check that fails an instance at a lost address. The service's ID follows.
const AddressCheckPrefix = "_address_lost:"

const (
	// addressGrace is how long the address may be missing, as during the renewal of a DHCP lease.
	addressGrace = 5 * time.Second
	// probeLag is how long a probe that has reached the host may still wait for the agent.
	probeLag = time.Second
)

// LostAddressRemedy is what to do about a lost address.
const LostAddressRemedy = "give the host that address again, or restart the agent with the host's present address"

// address is what the agent knows of the advertised address.
type address struct {
	// own tells that it was on an interface. An address that never was may belong to a NAT, so its absence means nothing.
	own     bool
	missing time.Duration // since when an own address is on no interface, or tick.Never
	lost    bool
	seen    bool // the driver has looked since the start
}

// SeeAddress tells whether the advertised address is on an interface of the host. The driver calls it at the start, and
// after each change.
func (l *State) SeeAddress(now time.Duration, present bool) {
	l.now = now
	switch a := &l.address; {
	case present:
		l.findAddress(true, "The host has the advertised address again")
	case a.own && a.missing == tick.Never:
		if a.missing = now; a.seen {
			l.timers.set(timerKey{kind: timerAddress}, now+addressGrace)
		} else { // a restart must not bring the instances back
			l.loseAddress()
		}
	}
	l.address.seen = true
	l.settle()
}

// Probed tells that a probe has arrived. Members send probes to the advertised address, so that address works even if it has
// left the host's interfaces.
func (l *State) Probed(now time.Duration) {
	if a := &l.address; a.missing != tick.Never && now >= a.missing+probeLag {
		l.now = now
		l.findAddress(false, "Probes reach the advertised address, although the host does not have it")
		l.settle()
	}
}

// LostAddress tells whether the host has lost the advertised address, and whether the instances at that address fail.
func (l *State) LostAddress() (lost, fails bool) {
	return l.address.lost, l.address.lost && l.cfg.FailOnLostAddress
}

func (l *State) findAddress(own bool, message string) {
	was := l.address
	l.address = address{own: own, missing: tick.Never, seen: true}
	l.timers.clear(timerKey{kind: timerAddress})
	if own != was.own {
		l.out.OwnsAddress = &own
	}
	if was.lost {
		l.log(LevelInfo, message, "address", l.cfg.Address)
		l.reviewAddressChecks()
	}
}

func (l *State) loseAddress() {
	l.address.lost = true
	effect := "so its instances there are critical"
	if !l.cfg.FailOnLostAddress {
		effect = "and DNS still returns its instances there, because fail_on_lost_address is off"
	}
	l.log(LevelWarn, "The host has lost the advertised address, "+effect+": "+LostAddressRemedy, "address", l.cfg.Address)
	l.reviewAddressChecks()
}

// reviewAddressChecks gives the check to exactly the instances that are at a lost address.
func (l *State) reviewAddressChecks() {
	_, fails := l.LostAddress()
	for _, id := range sortedKeys(l.services) {
		s, c := l.service(id), l.check(AddressCheckPrefix+id)
		has := c != nil && c.def.ofAgent
		switch needs := fails && s != nil && l.isAdvertised(s.record.Address); {
		case needs && !has:
			l.putCheck(l.addressCheck(s), false, false)
			l.setStatus(l.checks[AddressCheckPrefix+id], catalog.HealthCritical,
				"The host has lost the address "+l.cfg.Address+": "+LostAddressRemedy)
		case has && !needs:
			l.dropCheck(c.key())
		}
	}
}

// isAdvertised tells whether an instance with this address is at the advertised address.
func (l *State) isAdvertised(ofService string) bool {
	ip, err := netip.ParseAddr(ofService)
	return ofService == "" || err == nil && ip.Unmap().String() == l.cfg.Address
}

func (l *State) addressCheck(s *service) CheckDefinition {
	def := CheckDefinition{ID: AddressCheckPrefix + string(keyOf(s.record.ID)), Name: "Address Lost", ServiceID: s.record.ID,
		Status: catalog.HealthCritical}
	def = def.normalize(l.cfg)
	def.ofAgent = true
	return def
}
