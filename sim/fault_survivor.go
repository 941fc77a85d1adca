package sim

import (
	"context"

	"concord/internal/prng"
	"concord/store/raftlog/wal"
)

var survivorFaultKinds = []faultKind{
	{"lone-survivor", 4 * second, 8 * second, (*nemesis).loneSurvivor},
	{"log-rot", 2 * second, 6 * second, (*nemesis).rotLog},
	{"tail-rot", 2 * second, 6 * second, (*nemesis).rotTail},
}

// surviving is the preset "survivor", in which servers depend on their own logs. It damages the logs of running
// servers, and each log must be whole again 2 s later. It also starts one server alone after a power failure. Only such
// a server may serve older data than it had applied, by some seconds (check_replay.go), and the age that it reports
// must be true.
func surviving(seed uint64) Options {
	r := prng.New(seed).Fork("options/survivor")
	o := base("survivor", seed, r)
	o.Duration, o.FlushBytes, o.Faults.DiskLoss = 30*second, 16<<10<<r.IntN(6), LoseMinority
	for _, k := range survivorFaultKinds {
		o.Faults.Every[k.name] = r.Duration(k.lo, k.hi)
	}
	for _, kind := range []string{"crash", "crash-writing", "partition"} {
		if every := r.Duration(4*second, 12*second); r.Chance(1, 3) {
			o.Faults.Every[kind] = every
		}
	}
	return o
}

// loneSurvivor is a lone start that lasts until the server has given up waiting for a leader.
func (n *nemesis) loneSurvivor(r *prng.Rand) string {
	if n.w.leader() == nil {
		return ""
	}
	return n.startOneFirst(r, 10*second, 12*second)
}

// rotLog changes a byte in the log of a running server, whose verification finds it. Until the server has repaired
// that, a crash may cost it the log.
func (n *nemesis) rotLog(r *prng.Rand) string {
	h, w := n.anyServer(r), n.w
	if h.state != hostUp || h.doomed || h.Now() < logRepairTime || !w.mayLoseData(h) {
		return ""
	}
	what, err := h.disk.logs.corrupt(r)
	w.checks.verify("storage", err)
	if h.disk.log.Verify(context.Background(), nil) == nil {
		return ""
	}
	h.doomed = true
	h.later(logRepairTime, "log repair", h.checkLogRepair)
	return h.name + ": " + what
}

// logRepairTime is how long a repair may take on a disk that is neither slow nor stalled.
const logRepairTime = 2 * second

func (h *Host) checkLogRepair() {
	h.w.checks.verify("storage", h.disk.log.Verify(context.Background(), nil))
	h.w.cover("log repaired")
	h.doomed = false
}

// rotTail damages the leader's last batch when only a bare quorum has it. The servers that lack it then return first.
func (n *nemesis) rotTail(r *prng.Rand) string {
	w, h := n.w, n.w.leader()
	if h == nil || w.lasting > 0 || !w.mayLoseData(h) {
		return ""
	}
	servers := w.hosts[:w.Options.Servers]
	for i := range (len(servers) - 1) / 2 {
		n.crashFor(r, servers[(h.index+1+i)%len(servers)], second, 2*second)
	}
	h.later(r.Duration(200*ms, 800*ms), "tail-rot", func() {
		d := h.disk
		if w.lasting == 0 || len(d.batch)+len(d.writes) > 0 || len(w.keepingData(nil)) < len(servers) {
			return
		}
		// A process that is killed leaves its commit file up to date, unlike a power failure.
		w.checks.verify("storage", d.log.Write(wal.Task{Mark: new(d.log.Mark())}))
		n.crashFor(r, h, 50*ms, second)
		w.checks.losesEntries(h)
		w.checks.verify("storage", d.logs.damageLastWrite())
		d.lostTail = d.synced.end()
		w.cover("a last batch is damaged")
		for _, other := range servers {
			n.crashFor(r, other, 5*second, 7*second)
		}
	})
	return h.name
}
