package swim

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A failure in a push/pull becomes this member's own suspicion, which drops the author, the tags and the age.
func TestAMalformedFailureInAPushPullStartsNoSuspicion(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(*Update){
		"nothing": func(*Update) {},
		"tags":    func(u *Update) { u.Tags = map[string]string{"k": strings.Repeat("v", MaxTags)} },
		"author":  func(u *Update) { u.From = "\x00" },
		"age":     func(u *Update) { u.Age = -1 },
	} {
		for _, state := range []State{StateDead, StateLeft} {
			n, claim, want := solo(t, Config{}), claimOf(3, state, 1), StateAlive
			heard(n, 0, aliveClaim(3, 1))
			if spoil(&claim); name == "nothing" {
				want = StateSuspect
			}
			n.HandleStream(0, Packet{Addr: address(2), Message: Message{Type: MsgPushPullReply, Members: []*Update{&claim}}})
			require.Equal(t, want, n.members.get(claim.Name).claim.State, "%s of a claim of %v", name, state)
		}
	}
}

// A member outbids a rival that does not respond. Above an incarnation that is too high, nobody would believe it any more.
func TestAnImplausibleRivalIsNotOutbid(t *testing.T) {
	t.Parallel()
	for name, rival := range map[string]struct {
		id string
		in MessageType
	}{
		"a copy that replies":     {"id-self", MsgPushPullReply},
		"a namesake that replies": {"other", MsgPushPullReply},
		"a namesake that joins":   {"other", MsgPushPull},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := solo(t, Config{})
			own := n.Local().Incarnation
			claim := &Update{State: StateAlive, Name: "self", ID: rival.id, Addr: address(2), Incarnation: 1 << 63, From: "self"}
			n.HandleStream(0, Packet{Addr: claim.Addr,
				Message: Message{Type: rival.in, From: "self", Join: true, Members: []*Update{claim}}})
			n.StreamRefused(0, claim.Addr)
			require.Equal(t, own, n.Local().Incarnation)
		})
	}
}
