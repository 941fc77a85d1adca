package doctor

import (
	"fmt"
	"slices"
	"strings"

	"concord/agent/api/endpoint"
)

var stallRule = rule{"commits-stalled", Problem,
	"No write commits, because the quorum needs a server whose disk has no room for the leader's state.", stalls, nil,
	"Enlarge the disk with that server's data directory, or delete other programs' files there. Or start a voter that is " +
		"down and has its data. Delete nothing in a data directory, and do not recover the cluster. The server tries again " +
		"every 15 s, and writes resume without a restart once it has the state."}

// stalls takes one view of each datacenter.
func stalls(c *cluster) (out []string) {
	told := map[string]bool{}
	for _, v := range c.views {
		if dc := v.self.Config.Datacenter; v.ofLeader.Stall != nil && !told[dc] {
			told[dc] = true
			out = append(out, describeStall(dc, v.ofLeader.Stall))
		}
	}
	return out
}

func describeStall(datacenter string, stall *endpoint.Stall) string {
	var names, disks []string
	for _, s := range stall.Servers {
		disk := fmt.Sprintf("The disk of %s needs %d MiB more.", s.Node, mibAbove(s.LacksBytes))
		if s.LacksBytes == 0 {
			disk = fmt.Sprintf("The disk of %s seems to have enough room now. If its next attempt fails too, add more.", s.Node)
		}
		names, disks = append(names, s.Node), append(disks, disk)
	}
	needed := strings.Join(names, " and ")
	if int(stall.Needed) < len(names) {
		needed = fmt.Sprintf("%d of %s", stall.Needed, needed)
	}
	return fmt.Sprintf("No write commits in %s. The quorum needs %s, which had no room for the leader's state of %d MiB. "+
		"A server deletes its old state to make room only while a quorum of the others has whole states. %s",
		datacenter, needed, mibAbove(stall.StateBytes), strings.Join(disks, " "))
}

func mibAbove(bytes int64) int64 { return (bytes + 1<<20 - 1) >> 20 }

// stallsCommits tells whether stallRule names a server, so that the operator gets no other remedy for it.
func (v *view) stallsCommits(name string) bool {
	stall := v.ofLeader.Stall
	return stall != nil &&
		slices.ContainsFunc(stall.Servers, func(s endpoint.StalledServer) bool { return s.Node == name })
}
