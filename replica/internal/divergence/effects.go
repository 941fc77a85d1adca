package divergence

import "concord/raft"

// Effect is something that the driver must do. It is one of the types of this file.
type Effect interface{ effect() }

type (
	// Release lets the server show the results of its last run, and respond to their callers.
	Release struct{}

	// Doubt reports that the server's results differ from a checksum, and that it begins to poll the voters.
	Doubt struct{ Against Checksum }

	// Tolerate reports that the server's results differ from a checksum, and that Config.AllowDivergence lets it go on.
	Tolerate struct{ Against Checksum }

	// Poll sends this server's vote to a voter, and asks for that voter's.
	Poll struct {
		To   raft.ID
		Vote Vote
	}

	// Respond sends this server's vote and its verdicts to the sender of the poll that was passed to Receive.
	Respond struct {
		Vote     Vote
		Verdicts Verdicts
	}

	// Save replaces the verdicts on disk with All, among which Verdict is new. The driver then calls Core.Saved.
	Save struct {
		Verdict Checksum
		All     Verdicts
	}

	// Announce sends the verdicts to a member.
	Announce struct {
		To       raft.ID
		Verdicts Verdicts
	}

	// Depose orders a leader that a verdict has overruled to transfer its leadership to this server.
	Depose struct {
		Leader raft.ID
		Term   uint64
	}

	// HandOver asks this server to transfer its leadership. If the transfer begins, the driver calls Core.HandedOver.
	HandOver struct{}

	// Stop ends the server, whose results differ from a checksum. Outvoted says that a majority of the voters agrees on
	// other results. Otherwise no majority is known to agree on any.
	Stop struct {
		Against  Checksum
		Outvoted bool
	}
)

func (Release) effect()  {}
func (Doubt) effect()    {}
func (Tolerate) effect() {}
func (Poll) effect()     {}
func (Respond) effect()  {}
func (Save) effect()     {}
func (Announce) effect() {}
func (Depose) effect()   {}
func (HandOver) effect() {}
func (Stop) effect()     {}
