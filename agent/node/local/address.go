package local

import (
	"encoding/json"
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
	// probeSpan is the time in which the driver has surely looked at the interfaces, and told of a change.
	probeSpan = 2 * time.Second
)

// LostAddressRemedy is what to do about a lost address.
const LostAddressRemedy = "give the host that address again, or restart the agent with the host's present address"

// SavedAddress is what the agent remembers of its address across restarts.
type SavedAddress struct {
	// Own is the advertised address if that has been on an interface. An address that never was may belong to a NAT, so its
	// absence means nothing.
	Own string `json:",omitempty"`
	// Checks tells that the catalog may have checks of a lost address. The agent's token need not be able to read them.
	Checks bool `json:",omitempty"`
}

// ParseSavedAddress reads the JSON of a SavedAddress. text is nil if the agent has never saved an address.
func ParseSavedAddress(text []byte) (saved SavedAddress, err error) {
	if text != nil {
		err = json.Unmarshal(text, &saved)
	}
	return saved, err
}

// address is what the agent knows of the advertised address.
type address struct {
	saved   SavedAddress
	missing time.Duration // since when an own address is on no interface, or tick.Never
	lost    bool
	probed  bool // one probe has arrived while the address was missing, and missing is the time of that probe
	seen    bool // the driver has looked since the start
	stale   bool // the catalog may have checks from before the start, which the agent has yet to remove
}

func newAddress(saved SavedAddress) address {
	return address{saved: saved, missing: tick.Never, stale: saved.Checks}
}

// SeeAddress tells whether the advertised address is on an interface of the host. The driver calls it at the start, and
// after each change.
func (l *State) SeeAddress(now time.Duration, present bool) {
	l.now = now
	switch a := &l.address; {
	case present:
		l.findAddress(l.cfg.Address, "The host has the advertised address again")
	case a.saved.Own == l.cfg.Address && a.missing == tick.Never:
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
// left the host's interfaces. But the address may also have come back for a moment, between two looks of the driver. So the
// first probe only starts a new grace, and the agent stops watching the address at a second probe after probeSpan.
func (l *State) Probed(now time.Duration) {
	const message = "Probes reach the advertised address, although the host does not have it"
	a := &l.address
	if a.missing == tick.Never || now < a.missing+probeLag || a.probed && now < a.missing+probeSpan {
		return
	}
	if l.now = now; a.probed {
		l.findAddress("", message)
	} else {
		l.findAddress(a.saved.Own, message)
		a.missing, a.probed = now, true
		l.timers.set(timerKey{kind: timerAddress}, now+probeSpan+2*addressGrace)
	}
	l.settle()
}

// LostAddress tells whether the host has lost the advertised address, and whether the instances at that address fail.
func (l *State) LostAddress() (lost, fails bool) {
	return l.address.lost, l.address.lost && l.cfg.FailOnLostAddress
}

func (l *State) findAddress(own, message string) {
	a := &l.address
	l.timers.clear(timerKey{kind: timerAddress})
	l.saveAddress(SavedAddress{Own: own, Checks: a.saved.Checks})
	if a.missing, a.probed = tick.Never, false; a.lost {
		a.lost = false
		l.log(LevelInfo, message, "address", l.cfg.Address)
		l.reviewAddressChecks()
	}
}

func (l *State) saveAddress(saved SavedAddress) {
	if saved != l.address.saved {
		l.address.saved, l.out.Address = saved, &saved
	}
}

func (l *State) loseAddress() {
	l.address.lost, l.address.probed = true, false
	effect := "so its instances there are critical"
	if !l.cfg.FailOnLostAddress {
		effect = "and DNS still returns its instances there, because fail_on_lost_address is off"
	}
	l.log(LevelWarn, "The host has lost the advertised address, "+effect+": "+LostAddressRemedy, "address", l.cfg.Address)
	l.reviewAddressChecks()
}

// settleAddress is a part of settle.
func (l *State) settleAddress() {
	a := &l.address
	if a.stale && !l.sync.starting() { // all services have been restored by now
		a.stale = false
		l.removeStaleAddressChecks()
	}
	if a.lost && l.aliasesStale { // a service or a check has changed
		l.reviewAddressChecks()
	}
	if _, fails := l.LostAddress(); fails || a.saved.Checks && !a.stale {
		l.saveAddress(SavedAddress{Own: a.saved.Own, Checks: fails || l.hasAddressChecks()})
	}
}

// reviewAddressChecks gives the check to exactly the instances that are at a lost address.
func (l *State) reviewAddressChecks() {
	_, fails := l.LostAddress()
	for _, id := range sortedKeys(l.services) {
		s, c := l.service(id), l.check(AddressCheckPrefix+id)
		has := c != nil && c.def.ofAgent
		switch needs := fails && s != nil && l.hasNoOtherAddress(&s.record); {
		case needs && !has:
			l.putCheck(l.addressCheck(s), false, false)
			l.setStatus(l.checks[AddressCheckPrefix+id], catalog.HealthCritical,
				"The host has lost the address "+l.cfg.Address+": "+LostAddressRemedy)
		case has && !needs:
			l.dropCheck(c.key())
		}
	}
}

// removeStaleAddressChecks deregisters each service's check without having seen it in the catalog.
func (l *State) removeStaleAddressChecks() {
	for _, id := range sortedKeys(l.services) {
		if s := l.service(id); s != nil && l.check(AddressCheckPrefix+id) == nil {
			l.putCheck(l.addressCheck(s), false, false)
			l.dropCheck(AddressCheckPrefix + id)
		}
	}
}

// hasAddressChecks also counts a removed check that the catalog may still have.
func (l *State) hasAddressChecks() bool {
	for _, c := range l.checks { // in whatever order
		if c.def.ofAgent {
			return true
		}
	}
	return false
}

// hasNoOtherAddress tells whether all clients in this datacenter get the advertised address for an instance.
func (l *State) hasNoOtherAddress(s *catalog.NodeService) bool {
	for _, address := range []string{s.Address, s.TaggedAddresses["lan_ipv4"].Address, s.TaggedAddresses["lan_ipv6"].Address} {
		if ip, err := netip.ParseAddr(address); address != "" && (err != nil || ip.Unmap().String() != l.cfg.Address) {
			return false
		}
	}
	return true
}

func (l *State) addressCheck(s *service) CheckDefinition {
	def := CheckDefinition{ID: AddressCheckPrefix + string(keyOf(s.record.ID)), Name: "Address Lost", ServiceID: s.record.ID,
		Status: catalog.HealthCritical}
	def = def.normalize(l.cfg)
	def.ofAgent = true
	return def
}
