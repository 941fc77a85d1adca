package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"concord/agent/internal/expiry"
	"concord/raft/autopilot"
)

// cluster has the views of all agents that were asked, by address.
type cluster struct {
	views    []*view // that answered
	silent   []*view
	tokens   strayTokens
	policies policies
	links    links
	services services
	clients  clients

	skipsServices bool // see WithoutServices
}

func (c *cluster) add(v *view) {
	to := &c.views
	if v.failed != "" {
		to = &c.silent
	}
	*to = append(*to, v)
	slices.SortFunc(*to, func(a, b *view) int { return cmp.Compare(a.address, b.address) })
}

// each collects what a rule finds at single agents.
func each(find func(v *view) string) func(*cluster) []string {
	return func(c *cluster) (out []string) {
		for _, v := range c.views {
			if text := find(v); text != "" {
				out = append(out, text)
			}
		}
		return out
	}
}

// first collects what a rule finds in the first view where it finds something. It is for what all agents see alike.
func first(find func(v *view) []string) func(*cluster) []string {
	return func(c *cluster) []string {
		for _, v := range c.views {
			if found := find(v); len(found) > 0 {
				return found
			}
		}
		return nil
	}
}

func unreachable(c *cluster) (out []string) {
	for _, v := range c.silent {
		if !v.forbids && !v.unsure {
			out = append(out, fmt.Sprintf("Cannot query the agent at %s: %s.", v.address, v.failed))
		}
	}
	return out
}

func refusedToken(c *cluster) (out []string) {
	for _, v := range c.silent {
		if !v.forbids || v.cutOff() {
			continue
		}
		what := fmt.Sprintf("The agent at %s is running, but denies access, so nothing was checked there.", v.address)
		if v.reaches && v.leader == "" {
			what += " It also knows no leader, and a server without data knows no token."
		}
		out = append(out, what)
	}
	return out
}

// cutOff tells whether an agent reaches no server. It then denies every token that it does not remember.
func (v *view) cutOff() bool { return !v.reaches && !errors.Is(v.alone, errDenied) }

func uncheckedToken(c *cluster) (out []string) {
	for _, v := range c.silent {
		switch {
		case v.told != "": // that finding says more
		case v.unsure:
			out = append(out, fmt.Sprintf("The agent at %s is running, but knows no leader and cannot check the token (%s).",
				v.address, v.failed))
		case v.forbids && v.cutOff():
			out = append(out, fmt.Sprintf("The agent at %s reaches no server (%v), so it cannot check the token, and "+
				"nothing else was checked there.", v.address, v.alone))
		}
	}
	return out
}

func denied(v *view) string {
	if len(v.denied) == 0 {
		return ""
	}
	return fmt.Sprintf("%s denies this token access to %s, so the diagnosis is incomplete.", v.name(),
		strings.Join(slices.Sorted(slices.Values(v.denied)), ", "))
}

func failedServers(v *view) (out []string) {
	for _, m := range v.members {
		if m.server() && m.Status == failed {
			out = append(out, fmt.Sprintf("The server %s at %s has failed.", m.Name, m.Addr))
		}
	}
	return out
}

// grace is how long a server may need to catch up with the others after a start.
const grace = time.Minute

// briefly is how long a server may be silent or behind without a finding.
const briefly = 5 * time.Second

// silent tells whether the leader does not hear a server, and knows no reason.
func (h *serverHealth) silent() bool {
	contact, err := time.ParseDuration(h.LastContact)
	return !h.Leader && h.Reason == "" && (err != nil || contact > briefly)
}

// unhealthyServers finds those that run, and yet do not count for the failure tolerance. A new server may take a while
// to catch up, so stuckNonvoters reports one that is only behind.
func unhealthyServers(v *view) (out []string) {
	for _, h := range v.health.Servers {
		catchesUp := h.Reason == "" || h.Reason == string(autopilot.Lagging) || h.Reason == string(autopilot.LogStuck)
		switch {
		case h.Healthy, h.SerfStatus != "alive", h.silent(), v.stallsCommits(h.Name):
		case !h.Voter && catchesUp, h.Reason == "" && time.Since(h.StableSince) < briefly:
		default:
			out = append(out, fmt.Sprintf("The server %s is unhealthy: %s. The failure tolerance is %d.", h.Name,
				cmp.Or(h.Reason, "it is behind the leader"), v.health.FailureTolerance))
		}
	}
	return out
}

func closedServerPort(v *view) (out []string) {
	for _, h := range v.health.Servers {
		if h.SerfStatus == "alive" && h.silent() {
			out = append(out,
				fmt.Sprintf("Gossip reaches the server %s, but Raft does not reach %s. Last contact: %s.", h.Name,
					h.Address, h.LastContact))
		}
	}
	return out
}

func stuckNonvoters(v *view) (out []string) {
	for _, h := range v.health.Servers {
		since := time.Since(h.StableSince)
		if h.Voter || since < grace || v.inMemory(h.Name) {
			continue
		}
		state := "healthy"
		if !h.Healthy {
			state = "unhealthy"
		}
		out = append(out, fmt.Sprintf("The server %s is still a nonvoter, and has been %s for %v.", h.Name, state,
			since.Round(time.Second)))
	}
	return out
}

// evenVoters is silent while a server is about to get its vote, unless the cluster is in danger. A server that starts
// and fails without end is always about to get it.
func evenVoters(v *view) []string {
	for _, h := range v.health.Servers {
		if !h.Voter && time.Since(h.StableSince) < grace && !v.inMemory(h.Name) && countVoters(v.raft.Servers) > 2 {
			return nil
		}
	}
	return even(v.raft.Servers)
}

func countVoters(servers []server) (n int) {
	for _, s := range servers {
		if s.Voter {
			n++
		}
	}
	return n
}

func even(servers []server) []string {
	n := countVoters(servers)
	switch {
	case n == 0 || n%2 != 0:
		return nil
	case n == 2:
		return []string{"There are only 2 voters: if either fails, the quorum is lost."}
	}
	return []string{fmt.Sprintf("There are %d voters. Their failure tolerance is %d, the same as that of %d voters.", n,
		n/2-1,
		n-1)}
}

func singleServer(v *view) []string {
	if len(v.raft.Servers) != 1 {
		return nil
	}
	return []string{fmt.Sprintf("%s is the only server: while it is down, the cluster is unavailable.",
		v.raft.Servers[0].Node)}
}

// differingViews finds members that one agent takes for failed or does not know, and another for alive.
func differingViews(c *cluster) (out []string) {
	for _, v := range c.views {
		for _, other := range c.views {
			i := slices.IndexFunc(v.members, func(m member) bool { return m.Name == other.name() })
			switch {
			case !v.known[members], v.self.Config.Datacenter != other.self.Config.Datacenter, divided(v, other):
			case i < 0:
				out = append(out, fmt.Sprintf("The member list of %s lacks %s, although that agent is running.",
					v.name(),
					other.name()))
			case v.members[i].Status == failed:
				out = append(out, fmt.Sprintf("%s has marked %s as failed, although that agent is running.", v.name(),
					other.name()))
			}
		}
	}
	return out
}

func lostUDP(v *view) string {
	n := recent(v.metrics.Counters, "memberlist.probe.tcpOnly").Sum
	if n < 2 { // one packet may get lost anywhere
		return ""
	}
	return fmt.Sprintf("%.0f recent probes from %s were acknowledged over TCP, but not over UDP.", n,
		v.name())
}

// maxSkew is how far clocks may differ. An agent whose clock is late refuses new certificates and tokens.
const maxSkew = time.Second

func clockSkew(c *cluster) []string {
	var early, late *view
	for _, v := range c.views {
		if v.within == 0 {
			continue
		}
		if early == nil || v.ahead > early.ahead {
			early = v
		}
		if late == nil || v.ahead < late.ahead {
			late = v
		}
	}
	if early == nil || early.ahead-late.ahead-early.within/2-late.within/2 < maxSkew {
		return nil
	}
	return []string{fmt.Sprintf("The clock of %s is %v ahead of that of %s.", early.name(),
		(early.ahead - late.ahead).Round(100*time.Millisecond), late.name())}
}

func slowWrites(v *view) string {
	s := recent(v.metrics.Samples, "raft.leader.dispatchLog")
	room, _ := v.gauge("disk.room_bytes")
	if s.Mean < float64(slowSync/time.Millisecond) || room < 0 { // without room, writes also wait for space
		return ""
	}
	return fmt.Sprintf("Writes to the Raft log of %s take %.0f ms on average, and up to %.0f ms.", v.name(), s.Mean,
		s.Max)
}

func fullDisk(v *view) string {
	if v.machine.Disk == nil {
		return ""
	}
	return full(v.name(), v.machine.Disk.Free, v.machine.Disk.Total)
}

func refusedGrowth(v *view) string {
	if refusing, _ := v.gauge("disk.refusing_writes"); refusing == 0 {
		return ""
	}
	return v.name() + " reports that the servers' disks are full, so writes that add data are refused."
}

func fewFiles(v *view) string {
	limit, _ := v.gauge("runtime.max_files")
	open, _ := v.gauge("runtime.open_files")
	if limit == 0 || limit >= enoughFiles && open < limit*8/10 {
		return ""
	}
	return fmt.Sprintf("%s has a limit of %.0f open files and connections, and has %.0f open.", v.name(), limit, open)
}

func endingCertificate(v *view) string {
	seconds, ok := v.gauge("agent.tls.cert.expiry")
	lifetime, _ := v.gauge("agent.tls.cert.lifetime")
	soon := min(14*24*time.Hour, time.Duration(lifetime/4)*time.Second) // short ones are renewed before by themselves
	left := time.Duration(seconds) * time.Second
	if !ok || left > soon {
		return ""
	}
	if left <= 0 {
		return "The certificate of " + v.name() + " has expired."
	}
	return fmt.Sprintf("The certificate of %s expires in %v.", v.name(), left.Round(time.Minute))
}

func endingRoot(v *view) []string {
	seconds, ok := v.gauge("mesh.active-root-ca.expiry")
	left := time.Duration(seconds) * time.Second
	switch {
	case !ok || left > rootEnds:
		return nil
	case left <= 0:
		return []string{"The root certificate of the mesh CA has expired, so services cannot connect."}
	}
	return []string{fmt.Sprintf("The root certificate of the mesh CA expires in %d days. Then services cannot connect.",
		left/(24*time.Hour))}
}

// ending describes the certificates that an agent worries about, of those that a function chooses.
func (v *view) ending(chosen func(*expiry.Certificate) bool) (out []string) {
	for _, c := range v.ends.Certificates {
		if c.Severity == expiry.Info || !chosen(&c) {
			continue
		}
		what := map[string]string{expiry.Gateway: "The inline-certificate " + c.Name,
			expiry.Authority: "The intermediate certificate of the mesh CA",
			expiry.Leaf:      "The leaf certificate of the service " + c.Name + " at " + v.name()}[c.Type]
		when, why := "has expired", ""
		if c.SecondsRemaining > 0 {
			when = fmt.Sprintf("expires in %v", (time.Duration(c.SecondsRemaining) * time.Second).Round(time.Minute))
		}
		if c.RenewalFailure != nil {
			why = " (" + c.RenewalFailure.Reason + ")"
		}
		out = append(out, what+" "+when+why+".")
	}
	return out
}

func endingAtGateways(v *view) []string {
	return v.ending(func(c *expiry.Certificate) bool { return c.Type == expiry.Gateway })
}

func failingRenewals(c *cluster) (out []string) {
	out = first(func(v *view) []string {
		return v.ending(func(c *expiry.Certificate) bool { return c.Subtype == expiry.Intermediate })
	})(c)
	for _, v := range c.views {
		out = append(out, v.ending(func(c *expiry.Certificate) bool { return c.Type == expiry.Leaf })...)
	}
	return out
}

func stoppedRequests(v *view) (out []string) {
	for _, l := range v.limits {
		for i, rate := range []*float64{l.Config.ReadRate, l.Config.WriteRate} {
			if l.Config.Priority && rate != nil && *rate == 0 {
				out = append(out, "The rate-limit config entry blocks all "+[]string{"reads", "writes"}[i]+".")
			}
		}
	}
	return out
}

func differingKeys(v *view) (out []string) {
	for _, ring := range v.keys {
		pool := "the LAN pool of " + ring.Datacenter
		if ring.WAN {
			pool = "the WAN pool"
		} else if ring.Segment != "" {
			pool = "the pool of Consul's agents"
		}
		for _, key := range slices.Sorted(maps.Keys(ring.Keys)) {
			if n := ring.Keys[key]; n < ring.NumNodes {
				out = append(out,
					fmt.Sprintf("Only %d of %d members of %s have the gossip key that begins with %.4s.", n,
						ring.NumNodes, pool, key))
			}
		}
		if len(ring.PrimaryKeys) > 1 {
			out = append(out, fmt.Sprintf("The members of %s use %d different primary gossip keys.", pool,
				len(ring.PrimaryKeys)))
		}
	}
	return out
}

func growingLog(v *view) string {
	entries, _ := v.gauge("raft.log_entries")
	pending, _ := v.gauge("raft.fsm_pending")
	switch {
	case entries > manyEntries:
		return fmt.Sprintf("The Raft log of %s has %.0f entries, because it is not being compacted.", v.name(),
			entries)
	case pending > manyPending:
		return fmt.Sprintf("%s has not applied %.0f committed entries yet.", v.name(), pending)
	}
	return ""
}

func openACLs(v *view) string {
	d := &v.self.DebugConfig
	public := slices.ContainsFunc(d.ClientAddrs, func(addr string) bool { return !loopback(addr) })
	switch {
	case !public:
		return ""
	case !d.ACLsEnabled:
		return v.name() + " has ACLs disabled, and other hosts can reach its API: they can read and change everything."
	case d.ACLResolverSettings.ACLDefaultPolicy == "allow":
		return v.name() + " has the default ACL policy \"allow\", " +
			"so even clients without a token may do whatever no rule denies."
	}
	return ""
}

func plainGossip(v *view) string {
	if v.self.Stats["serf_lan"]["encrypted"] != "false" || loopback(v.self.DebugConfig.AdvertiseAddrLAN) {
		return ""
	}
	return v.name() + " does not encrypt gossip, so any host in the network can join or disrupt the cluster."
}

// loopback tells whether only this machine reaches an address. A path of a socket is none of the network either.
func loopback(addr string) bool {
	ip := net.ParseIP(addr)
	return ip == nil || ip.IsLoopback()
}
