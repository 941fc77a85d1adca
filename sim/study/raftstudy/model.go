package raftstudy

import (
	"fmt"
	"slices"

	"concord/sim/study"
)

// Assumptions is that of study.Explained.
func (s *setup) Assumptions() []string {
	all := s.Reading()
	add := func(applies bool, sentences ...string) {
		if applies {
			all = append(all, sentences...)
		}
	}
	add(!s.Costs.Any() && s.program == nil, "Servers take no time to compute. A disk syncs all that waits as one write.")
	add(!s.Costs.Any() && s.program != nil, "Servers take no time to compute, unless the protocol charges work of its own.")
	add(s.Costs.Any(), "Each host has one core with one queue. A message leaves when its own cost is paid, and each copy of a "+
		"broadcast costs. A host's messages to itself are free.")
	add(s.Costs.Any() && s.program == nil, "A disk syncs all that waits as one write.")
	add(s.Bandwidth == 0, "Without a limit of bandwidth, no message waits for a link.")
	add(s.Bandwidth > 0,
		"A host's connections share its bandwidth in turns. Messages wait at the sender, as with TCP.",
		fmt.Sprintf("As in the real transport, a connection's queue drops what exceeds %d messages or %d MiB.",
			transportLimits.QueueLen, transportLimits.QueueBytes>>20))
	add(s.Bandwidth > 0 && s.HeaderBytes == 0, "Headers take no bandwidth.")
	retransmits := s.Retransmit && s.loses()
	add(retransmits, "A lost message holds up its connection for two round trips, and if lost again for 200 ms, 400 ms and so on.",
		"Each message is one packet, there is no congestion window, and a cut drops messages for good.")
	add(!retransmits && (s.loses() || s.is(partition) || s.Events.Has(study.Cut)),
		"Unlike TCP, the network does not retransmit a lost message. Only the protocol does.")
	add(s.LeaderRegion == anyRegion && s.RegionOf(0) != "",
		"The seed chooses the first leader, so the first table mixes regions. leader-region fixes one.")
	add(s.hasLoad() && !s.remoteClients(), "Clients are at their server.")
	add(s.hasLoad() && s.remoteClients(), "Requests and responses are never lost, and take only their server's bandwidth.")
	add(s.keyed() && s.Keys.byConflicts, "A request that is not for the hot key has a key that no other open request and no other site uses.")
	add(s.hasLoad() && s.Load.Clients == 0,
		"Clients send at their rate, however many requests wait, and do not retry.",
		"A request that has no response after twice the duration has failed, and is in no latency.")
	add(s.hasLoad() && s.Load.Clients > 0,
		"Clients await each response. writes and reads, or write-share, give only the mix of their requests.",
		fmt.Sprintf("A client gives up at its timeout, or with route=newest-leader at an election. It then pauses for up to %v more.",
			maxBackoff))
	add(s.hasLoad() && s.mayElect() && !s.leaderless && !s.specialists && s.Load.Route == toNewest,
		"Clients know the newest leader at once. With route=any-leader they also reach a deposed one.")
	add(s.checksReads() && s.crashes() && !s.unreliable(),
		"A crash leaves no deposed leader that could read stale data. To test that, cut the leader off.")
	add(s.WarmUp == 0, "The cluster is idle until time zero.")
	add(s.WarmUp > 0 && (s.Loss > 0 || s.Bandwidth > 0), "The settings loss and bandwidth apply from time zero on.")
	add(s.is(partition) && s.WarmUp == 0, "The partition begins just after a heartbeat has arrived.")
	add(s.program == nil && s.Events.Has(study.Crash, study.Kill),
		"A server that restarts has what it had synced or applied, and takes no time to load it.")
	add(s.crashes() && s.joiners() > 0, "Autopilot knows of failed servers at once.")
	return slices.Concat(all, s.siteAssumptions(), s.ownAssumptions(), s.socketAssumptions())
}
