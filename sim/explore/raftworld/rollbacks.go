package raftworld

import (
	"strings"

	"concord/sim/explore"
)

// Parts of the setups for disks that go back.
const (
	// imaged takes an image of each disk before the entry x.
	imaged = elected + "image a\nimage b\nimage c\n"
	// withoutC commits x on a and b.
	withoutC = imaged + "propose a x\ndrop to=c\ndeliver\ndeliver\ndrop\n"
	// testified lets b report its commit index, and all servers hear how far each disk has come.
	testified = "wake a\ndrop to=c\ndeliver\ndeliver\ndrop\nwake a\ndeliver\ndrop\n"
	// everywhere gives x to all servers, and all of them know that.
	everywhere = imaged + "propose a x\nsettle\nwake a\nsettle\n"
	// bothBack then reverts both followers.
	bothBack = everywhere + "revert b\nstart b\nrevert c\nstart c\n"
)

func revert(id string) string { return strings.ReplaceAll("revert *; start *; wait * 200ms", "*", id) }

// rollbacks are the cases in which a witness reaches a server before it can do harm.
func rollbacks() []explore.Scenario {
	return []explore.Scenario{{
		Name: "raft/rolled-back", About: "a server with the only other copy of an entry goes back, and two servers time out",
		World: three(""), Setup: withoutC + testified + unbound,
		May: moves{may(1, revert("a"), revert("b")), may(2, "wake *")},
	}, {
		Name: "raft/stored-testimony", About: "a follower goes back, its witness restarts, and both time out",
		World: three(""), Setup: withoutC + testified + "store-testimony c\n" + unbound,
		May: moves{may(1, revert("b")), may(1, "crash c; start c; wait c 200ms"), may(2, "wake b", "wake c")},
	}, {
		Name: "raft/two-rolled-back", About: "both followers go back, and only one hears the leader before they time out",
		World: three(""), Setup: bothBack + "wake a\ndeliver to=b\n" + unbound,
		May: moves{may(2, "wake b", "wake c"), may(1, "crash b; start b; wait b 200ms"), may(1, "propose a y")},
	}, {
		Name: "raft/old-copy", About: "an old copy of a follower runs beside it, with an entry and a timeout",
		World: three(""), Setup: withoutC + testified + "wait b 200ms\ncopy b\n" + unbound,
		May: moves{may(2, "swap b"), may(1, "propose a y"), takeover},
	}, {
		Name: "raft/rollback-ends", About: "a follower that went back is admitted, with a slow disk, a crash and a timeout",
		World: three(""),
		Setup: everywhere + "revert b\nstart b\nwake a\nsettle\n" +
			"change a demote-voter b\ndrop to=b\ndeliver\ndeliver\ndrop\nhold b disk\nwake a\ndrop to=c\n" +
			"deliver\ndeliver\ndrop to=b\ndeliver\ndeliver\nwake a\ndrop to=c",
		May: moves{may(explore.Freely, "write b"), may(1, "crash b; start b", "crash b durable=1; start b"),
			may(1, "change a add-voter b", "wake b")},
	}}
}

// Limits are the rollbacks that no server can notice. Each of these scenarios violates a property of the paper, and
// differs from one of Scenarios by the witness that it lacks. raft/DESIGN.md lists the same cases.
func Limits() []explore.Scenario {
	return []explore.Scenario{{
		Name: "raft/no-witness", About: "both followers go back, and time out before they hear the leader",
		World: three(""), Setup: bothBack + unbound, May: moves{takeover},
	}, {
		Name: "raft/recent-image", About: "a follower's image lacks only an entry that no heartbeat has told of",
		World: three(""), Setup: withoutC + unbound, May: moves{may(1, revert("b")), takeover},
	}, {
		Name: "raft/forgetful-witness", About: "a follower goes back, and its witness restarts without its testimony",
		World: three(""), Setup: withoutC + testified + unbound,
		May: moves{may(1, revert("b")), may(1, "crash c; start c; wait c 200ms"), takeover},
	}, {
		Name: "raft/forgotten-vote", About: "a server's image lacks only its vote for one of two candidates",
		World: three("without=prevote"), Setup: idle + "image a\ntick b\ntick c", May: moves{may(1, revert("a"))},
	}, {
		Name: "raft/fresh-copy", About: "a copy of a follower that is as new as the testimony runs beside it",
		World: three(""), Setup: elected + testified + "image b\ncopy b\n" + unbound,
		May: moves{may(1, "swap b"), may(1, "propose a x"), may(1, "wake c"), may(1, "wait b 200ms")},
	}}
}
