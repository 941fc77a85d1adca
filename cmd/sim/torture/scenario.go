package torture

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"concord/internal/text/typo"
)

// scenario is one fault of a real network, on a cluster of its own.
type scenario struct {
	name, about      string
	servers, clients int
	run              func(*lab)
}

var scenarios = []scenario{
	{"leader-vanishes", "the leader's host is cut off", 3, 2, outage(12, leaderVanishes)},
	{"leader-hears-nothing", "all packets to the leader are lost", 3, 2, outage(12, leaderHearsNothing)},
	{"leader-is-not-heard", "all packets from the leader are lost", 3, 2, outage(12, leaderIsNotHeard)},
	{"leader-without-tcp", "the leader has UDP only", 3, 2, outage(12, leaderWithoutTCP)},
	{"leader-takes-no-connections", "a firewall closes the leader's server port", 3, 2, outage(12, leaderPortCloses)},
	{"leader-apart", "the leader reaches client agents, but no server", 3, 2, outage(12, leaderApart)},
	{"follower-vanishes", "the follower that a client agent uses is cut off", 3, 2, outage(7, followerVanishes)},
	{"one-link", "the link between the leader and that follower breaks", 3, 2, outage(3, oneLink)},
	{"star", "of five servers, all reach only one follower", 5, 2, outage(15, star(0))},
	{"star-behind", "the same, but it lacks entries, so Raft elects nobody", 5, 2, outage(never, star(time.Second))},
	{"no-udp", "UDP is blocked from now on", 3, 2, outage(3, noUDP)},
	{"loss-10", "10 % of all packets are lost", 3, 2, lightLoss},
	{longScenario, "20 % of all packets are lost, for -loss-duration", 3, 2, heavyLoss},
	{"nat-forgets-clients", "a NAT forgets the connections of client agents", 3, 2, outage(7, natForgetsClients)},
	{"nat-forgets-all", "a NAT forgets all connections", 3, 2, outage(7, natForgetsAll)},
	{"leader-moves", "the leader restarts with a new address", 3, 2, outage(12, leaderMoves)},
	{"all-move", "all servers restart with new addresses", 3, 2, outage(12, allMove)},
	{"all-swap", "each server restarts with the address of another", 3, 2, outage(12, allSwap)},
	{"client-cut-off", "a client agent is cut off, and returns", 3, 2, clientCutOff},
	{"quiet-watch", "a NAT forgets connections on which only blocking reads wait", 3, 2, quietWatch},
	{"thin-link", "clients write 256 KB each to followers behind 5 Mbit/s", 3, 0, thinLink},
	{busyScenario, "an empty follower gets 50 MB over a round trip of 100 ms", 3, 0, catchUp},
	{"read-while-behind", "a client reads at a follower that gets 10 MB over 10 Mbit/s", 3, 0, readWhileBehind},
	{"far-servers", "servers are 100 ms apart", 3, 1, farServers},
	{"far-watch", "a blocking read with servers 200 ms apart and raft_multiplier = 1", 3, 1, farWatch},
	{"leader-misses-agent", "a client agent restarts while it cannot reach the leader", 3, 2, leaderMissesAgent},
	{"second-address", "a firewall admits only bind_addr, which is not the host's first address", 3, 1, secondAddress},
	{"never-udp", "UDP has always been blocked; each client agent joins one follower", 3, 2, neverUDP},
	{"stuck-agent", "a client writes when its agent's server has had no leader for a while", 3, 1, stuckAgent},
	{"sessions", "sessions are renewed while the agent's server loses the leader", 3, 1, sessions},
	{"late-write", "clients give up on writes, and write newer values elsewhere", 3, 1, lateWrite},
	{"twice-in-secondary", "the response to a write gets lost between datacenters", 2, 1, twiceInSecondary},
	{"after-recovery", "one server is recovered with peers.json; then the two others return", 3, 1, afterRecovery},
	{"reused-address", "another cluster starts at an address of retry_join", 2, 1, reusedAddress},
}

const (
	longScenario = "loss-20"  // mostly waits, so it runs beside all others
	busyScenario = "catch-up" // needs the processors, so it runs alone
)

// mainAims are the scenarios that the word "aims" selects.
const mainAims = "catch-up,thin-link,read-while-behind,one-link,nat-forgets-all,loss-20,twice-in-secondary," +
	"after-recovery,reused-address"

// selectScenarios reads the value of -scenario.
func selectScenarios(list string) (selected []scenario, err error) {
	var known, wanted []string
	for _, s := range scenarios {
		known = append(known, s.name)
	}
	groups := map[string][]string{"all": known, "aims": strings.Split(mainAims, ",")}
	for word := range strings.SplitSeq(list, ",") {
		if group, ok := groups[word]; ok {
			wanted = append(wanted, group...)
		} else if slices.Contains(known, word) {
			wanted = append(wanted, word)
		} else if meant := typo.Nearest(word, append(known, "all", "aims")); meant != "" {
			return nil, fmt.Errorf("there is no scenario %q: did you mean %q?", word, meant)
		} else {
			return nil, fmt.Errorf("there is no scenario %q: -network -list shows them", word)
		}
	}
	for i, name := range wanted {
		if slices.Index(wanted, name) == i {
			selected = append(selected, scenarios[slices.Index(known, name)])
		}
	}
	return selected, nil
}

func listScenarios(out io.Writer, selected []scenario) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, s := range selected {
		fmt.Fprintf(w, "%s\t%s\n", s.name, s.about)
	}
	return w.Flush()
}
