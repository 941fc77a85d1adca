package gossipstudy

import (
	"fmt"

	"concord/sim/study"
	"concord/sim/virtual"
	"concord/swim"
)

// Assumptions implements study.Explained.
func (s *Setup) Assumptions() []string {
	all := append(s.Reading(), "Members take no time to compute, unless they are slow.")
	add := func(applies bool, sentences ...string) {
		if applies {
			all = append(all, sentences...)
		}
	}
	add(s.HeaderBytes > 0, "Bytes include header-bytes once for each message, but no handshakes or acknowledgements of TCP.")
	add(s.Own() != nil, "A message of "+s.Protocol+" is one packet, whatever its size. Its disk takes no time.")
	add(s.Bandwidth == 0, "Without a limit of bandwidth, no packet waits in a queue.")
	add(s.Bandwidth > 0, "All packets of a host share one queue in each direction.",
		fmt.Sprintf("The queue drops a datagram that would wait more than %v. A message over TCP waits.",
			virtual.MaxQueueDelay))
	add(s.Bandwidth > 0 && s.HeaderBytes == 0, "Headers take no bandwidth.")
	add(s.Loss > 0 || s.script.Has(study.Loss),
		"Packets are lost independently. TCP retransmits after 200 ms, 400 ms and so on, and tries six times.")
	add(s.script.Has(study.Kill),
		"A member with a connection to the killed process finds it refused after one round trip.")
	add(s.formed(), "The pool has formed before the measurement, without loss or a limit of bandwidth.")
	add(s.Events.Has(study.Loss), "A message over TCP is one packet, without a handshake or acknowledgements to lose.")
	add(s.Events.Has(study.Cut), "A cut in one direction stops TCP in both.")
	add(s.Events.Has(study.Cut, study.Delay, study.Loss),
		"A running member is healthy whatever happens to its links, so its failure is a false positive.")
	add(s.Events.Has(study.Crash, study.Kill, study.Update),
		"Detection and dissemination count from a member's first failure or update, and are means over such members.")
	add(s.Events.Has(study.Update), "Reach and delivery count each update as far as it has spread when the run ends.")
	add(s.restarts(), "A member restarts with its address and what it has saved. A failure not detected by then is censored.")
	add(s.restarts() || s.Events.Has(study.Join), "A member that starts joins one running member, if possible in reach.")
	add(s.Events.Has(study.Crash, study.Kill, study.Join), "Rates per member also count members that are not running.")
	add(s.Own() == nil && s.Events != nil && s.has(swim.PushPull) && !s.has(swim.Digests),
		"A member's first periodic push/pull comes in the second half of push-pull-interval, counted from its start.")
	return all
}
