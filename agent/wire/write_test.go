package wire

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog"
	"concord/internal/field"
	"concord/internal/msgpack/codec"
)

// A stamp changes nothing else about a command.
func TestStamps(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		plain := AppendCommand(nil, draw(t, genCommand))
		_, has := StampOf(plain)
		require.False(t, has)
		stamp := Stamp{ID: WriteID{7}, Owner: draw(t, genUint), Tick: time.Second, Key: draw(t, genOptional(genKey)),
			Retry: draw(t, genBool)}
		stamped := Stamped(plain, &stamp)
		found, _ := StampOf(stamped)
		require.Equal(t, stamp, found)
		require.Equal(t, CommandKind(plain), CommandKind(stamped))
		cmd, err := DecodeCommand(stamped)
		require.NoError(t, err)
		require.Equal(t, plain, AppendCommand(nil, cmd))
	})
}

// Earlier releases would take a stamp in place of the NodeID for that field.
func TestStampedRegistrationHasAllFields(t *testing.T) {
	t.Parallel()
	stamp := &Stamp{ID: WriteID{1}}
	for _, c := range []*catalog.Register{{Node: "n"}, {Node: "n", NodeID: "id"}, {Locality: &catalog.Locality{Zone: "z"}}} {
		padded := appendMessage(nil, &paddedCommand{catalog.AnyCommand{Command: c}})
		require.Equal(t, stamp.append(padded[:len(padded)-1]), Stamped(AppendCommand(nil, c), stamp))
	}
	require.Equal(t, usualRegister, codec.Begin(AppendCommand(nil, &catalog.Register{Node: "n"})).Array())
}

// grown is a command of a later release, which has one more field.
type grown struct {
	catalog.AnyCommand
	more string
}

func (g *grown) Fields(c *field.Coder) {
	g.AnyCommand.Fields(c)
	c.Rare()
	c.String(&g.more)
}

// A later release does not take the stamp for a field that it has added.
func TestStampIsNoLaterField(t *testing.T) {
	t.Parallel()
	stamped := Stamped(AppendCommand(nil, &catalog.DestroySession{ID: "x"}), &Stamp{ID: WriteID{1}})
	g, err := decodeMessage[grown](stamped)
	require.NoError(t, err)
	require.Equal(t, grown{AnyCommand: catalog.AnyCommand{Command: &catalog.DestroySession{ID: "x"}}}, g)
}

func TestOnlyWritesHaveIDs(t *testing.T) {
	t.Parallel()
	for _, q := range []*Request{{Procedure: &Peers{}}, {Read: &Read{Query: &catalog.NodesQuery{}}}} {
		q.Write.ID[0] = 1
		_, err := DecodeRequest(AppendRequest(nil, q))
		require.ErrorIs(t, err, ErrMalformed)
	}
}

func FuzzStamp(f *testing.F) {
	stamp := &Stamp{ID: WriteID{1}, Key: &Key{}}
	f.Add(Stamped(AppendCommand(nil, &catalog.KVWrite{}), stamp))
	f.Add(AppendReceipt(nil, stamp, &catalog.Result{Err: "no", Denied: true}))
	f.Fuzz(func(t *testing.T, in []byte) {
		StampOf(Stamped(in, stamp))
		if r, err := DecodeReceipt(in); err == nil && r.Result != nil {
			again, err := DecodeReceipt(AppendReceipt(nil, &r.Stamp, r.Result))
			require.NoError(t, err)
			require.Equal(t, r.Stamp, again.Stamp)
		}
	})
}
