package autopilot

import "concord/raft"

// Trouble is what may be wrong with a server although it responds to heartbeats. It makes the server unhealthy, but
// never dead. Its value is the text of ServerHealth.Reason.
type Trouble string

const (
	// NoTrouble is the usual case.
	NoTrouble Trouble = ""
	// Lagging means that the server's state machine is behind. It does not delay a promotion, because under load all
	// followers may lag.
	Lagging Trouble = "its state is behind"
	// DiskStuck is reported by the server itself.
	DiskStuck Trouble = "its disk does not complete writes in time"
	// StateStuck is reported by the server itself.
	StateStuck Trouble = "it does not apply committed entries"
	// LogStuck is seen by the leader.
	LogStuck Trouble = "it acknowledges no new entries"
)

// IsStuck tells whether the server makes no progress. Such a server should neither become a voter nor lead.
func (t Trouble) IsStuck() bool { return t != NoTrouble && t != Lagging }

// discountCutOff makes servers unhealthy until all healthy voters reach each other, so that any quorum of them can
// elect a leader. It begins with the one that has most broken links.
func (a *Autopilot) discountCutOff(links [][2]raft.ID) {
	for range links {
		var worst, from *server
		broken := map[*server]int{}
		for _, link := range links {
			for i, id := range link {
				s, other := a.servers[id], a.servers[link[1-i]]
				if s == nil || other == nil || !s.Healthy || !other.Healthy || !other.Voter {
					continue
				}
				if broken[s]++; broken[s] > broken[worst] {
					worst, from = s, other
				}
			}
		}
		if worst == nil {
			return
		}
		worst.Healthy, worst.Reason = false, "it is cut off from "+from.Name
	}
}
