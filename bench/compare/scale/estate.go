// Package scale plays the client agents of a large datacenter against real servers. Each product gets agents
// that speak its own protocol. They do not gossip.
package scale

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"net/netip"
	"strconv"
	"time"
)

// Estate is the size of a datacenter, and how busy it is.
type Estate struct {
	Agents     int
	Instances  int // each has one check
	PerService int // instances of a service
	Watchers   int // each follows one service
	// Churn is the percentage of the checks that change each second.
	Churn float64
	// ConsulAgents plays Consul's agents against Concord's servers too.
	ConsulAgents bool
	// Blocking does so as well, and makes their watchers repeat blocking queries instead of subscribing to changes.
	Blocking bool
}

// Usual is the estate of so many agents that the manual describes.
func Usual(agents int) Estate {
	return Estate{Agents: agents, Instances: 10 * agents, PerService: 100, Watchers: agents, Churn: 1}
}

// maxAgents is how many have a loopback address of their own.
const maxAgents = 1 << 20

// Validate reports all problems at once.
func (e Estate) Validate() error {
	var problems []error
	if e.Agents < 1 || e.Agents > maxAgents {
		problems = append(problems, fmt.Errorf("there must be 1 to %d agents, not %d", maxAgents, e.Agents))
	}
	if e.PerService < 1 || e.Instances < 1 || e.Instances%e.PerService != 0 {
		problems = append(problems, fmt.Errorf("%d instances do not divide into services of %d each: choose a divisor",
			e.Instances, e.PerService))
	} else if e.Watchers < e.services() {
		problems = append(problems, fmt.Errorf("%d watchers cannot follow %d services: add watchers, or make the "+
			"services larger", e.Watchers, e.services()))
	}
	if !(e.Churn > 0 && e.Churn <= 100) {
		problems = append(problems, fmt.Errorf("the churn must be above 0 and at most 100 per cent, not %v", e.Churn))
	}
	return errors.Join(problems...)
}

func (e Estate) services() int { return e.Instances / e.PerService }

// rate is the number of changes each second.
func (e Estate) rate() float64 { return float64(e.Instances) * e.Churn / 100 }

// Instances are numbered. Neighbours share an agent, and belong to different services.
func (e Estate) firstOf(agent int) int      { return divideUp(agent*e.Instances, e.Agents) }
func (e Estate) agentOf(instance int) int   { return instance * e.Agents / e.Instances }
func (e Estate) serviceOf(instance int) int { return instance % e.services() }

// Neighbouring watchers follow the same service, at different servers.
func (e Estate) watchedBy(watcher int) int { return watcher * e.services() / e.Watchers }
func (e Estate) watchersOf(service int) int {
	return divideUp((service+1)*e.Watchers, e.services()) - divideUp(service*e.Watchers, e.services())
}

func divideUp(a, b int) int { return (a + b - 1) / b }

// placeOf is the number of an instance within its service.
func (e Estate) placeOf(instance int) int { return instance / e.services() }

// fullSyncInterval is the mean time between two full syncs of an agent. Consul's agents wait a minute, and a random
// part of some more minutes: of one, and of another for each doubling of the cluster beyond 128 nodes.
func (e Estate) fullSyncInterval() time.Duration {
	stagger := time.Minute
	for n := 128; n < e.Agents; n *= 2 {
		stagger += time.Minute
	}
	return time.Minute + stagger/2
}

// coordinateInterval is the time between two coordinates of an agent. All together send at most 64 a second.
func (e Estate) coordinateInterval() time.Duration {
	return max(15*time.Second, time.Duration(e.Agents)*time.Second/64)
}

// retryStagger bounds the random pause after a failure. It does not grow with the cluster as that of real agents does,
// so the played ones come back as a denser crowd.
func (e Estate) retryStagger() time.Duration {
	return min(3*time.Second, time.Duration(e.Agents)*20*time.Millisecond)
}

const datacenter = "dc1"

func nodeName(agent int) string      { return "node-" + strconv.Itoa(agent) }
func serviceName(service int) string { return "service-" + strconv.Itoa(service) }
func instanceID(instance int) string { return "instance-" + strconv.Itoa(instance) }
func addressOf(agent int) netip.Addr {
	return netip.AddrFrom4([4]byte{127, byte(16 + agent>>16), byte(agent >> 8), byte(agent)})
}

func gossipAddressOf(agent int) netip.AddrPort { return netip.AddrPortFrom(addressOf(agent), 8301) }
func checkID(instance int) string              { return "service:" + instanceID(instance) }

// statusOf lets a check pass after an even number of changes.
func statusOf(version int) string { return [2]string{"passing", "critical"}[version%2] }

// randomVector is that of a network coordinate.
func randomVector() []float64 {
	vector := make([]float64, 8)
	for i := range vector {
		vector[i] = rand.Float64() / 1000
	}
	return vector
}

// outputMark begins the output of each check. The rest names the instance and counts its changes, so the agents find
// both in a response of any format without decoding it. That leaves the processors to the servers.
const outputMark = "HTTP GET /health: change "

func output(instance, version int) string {
	return fmt.Sprintf("%s%d of %d.", outputMark, version, instance)
}

// outputs yields the instance and the version of each check in a response.
func outputs(response []byte) iter.Seq2[int, int] {
	return func(yield func(instance, version int) bool) {
		for rest, found := response, true; ; {
			if _, rest, found = bytes.Cut(rest, []byte(outputMark)); !found {
				return
			}
			text, _, _ := bytes.Cut(rest, []byte("."))
			before, after, _ := bytes.Cut(text, []byte(" of "))
			version, err1 := strconv.Atoi(string(before))
			instance, err2 := strconv.Atoi(string(after))
			if err1 == nil && err2 == nil && !yield(instance, version) {
				return
			}
		}
	}
}

// The arguments of Catalog.Register, with the fields that an agent sets.
type (
	registration struct {
		Datacenter, ID, Node, Address string
		TaggedAddresses, NodeMeta     map[string]string
		Service                       *service
		Check                         *check
		SkipNodeUpdate                bool
	}
	service struct {
		ID, Service string
		Tags        []string
		Meta        map[string]string
		Port        int
		Weights     struct{ Passing, Warning int }
	}
	check struct {
		Node, CheckID, Name, Status, Output, ServiceID, ServiceName, Type, Interval string
		ServiceTags                                                                 []string
	}
)

func nodeRecord(agent int) *registration {
	ip := addressOf(agent).String()
	return &registration{Datacenter: datacenter, ID: fmt.Sprintf("5ca1e000-0000-4000-8000-%012x", agent),
		Node: nodeName(agent), Address: ip,
		TaggedAddresses: map[string]string{"lan": ip, "lan_ipv4": ip, "wan": ip, "wan_ipv4": ip},
		NodeMeta:        map[string]string{"consul-network-segment": "", "rack": "r" + strconv.Itoa(agent/40)}}
}

// instanceRecord registers an instance with its check.
func (e Estate) instanceRecord(instance, version int) *registration {
	r := nodeRecord(e.agentOf(instance))
	s := &service{ID: instanceID(instance), Service: serviceName(e.serviceOf(instance)), Tags: []string{"http", "v1"},
		Meta: map[string]string{"version": "1.4.2"}, Port: 20000 + instance%10000}
	s.Weights.Passing, s.Weights.Warning = 1, 1
	r.Service, r.SkipNodeUpdate = s, true
	r.Check = &check{Node: r.Node, CheckID: checkID(instance), Name: "Service '" + s.Service + "' check",
		Status: statusOf(version), Output: output(instance, version), ServiceID: s.ID,
		ServiceName: s.Service, ServiceTags: s.Tags, Type: "http", Interval: "10s"}
	return r
}
