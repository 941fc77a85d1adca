package admission

import (
	"encoding/binary"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Only servers can give commands to all members, and every member notices if one is forged, changed or old.
func TestCommandsOfServers(t *testing.T) {
	t.Parallel()
	c := newCrew(t, 1)
	cfg := c.config(0)
	require.NoError(t, c.enter(t.Context(), cfg))
	server, err := cfg.Folder.Signer()
	require.NoError(t, err)
	require.NoError(t, server.MaySign())

	member, err := cfg.Folder.Member()
	require.NoError(t, err)
	member.Server = nil
	guest := In(t.TempDir())
	require.NoError(t, guest.save(member, Subject{}))
	client, err := guest.Signer()
	require.NoError(t, err)
	require.ErrorIs(t, client.MaySign(), errServersSign)

	require.NoError(t, os.Remove(guest.Authority()))
	require.NoError(t, guest.Restore())
	text, err := os.ReadFile(guest.Authority())
	require.NoError(t, err)
	require.Equal(t, member.Authority, string(text), "a lost file comes back")

	signed := server.Sign("use-key", []byte("payload"))
	require.LessOrEqual(t, len(signed)-len("payload"), ProofSize)
	payload, err := client.Open("use-key", signed)
	require.NoError(t, err)
	require.Equal(t, "payload", string(payload))

	changed := func(i int) []byte {
		out := append([]byte{}, signed...)
		out[i] ^= 1
		return out
	}
	for name, forged := range map[string][]byte{"nothing": nil, "by a client": client.Sign("use-key", []byte("payload")),
		"time": changed(7), "length": changed(8), "proof": changed(20), "payload": changed(len(signed) - 1),
		"cut off": signed[:20]} {
		_, err = client.Open("use-key", forged)
		require.ErrorIs(t, err, errUnsigned, name)
	}
	_, err = client.Open("remove-key", signed)
	require.ErrorIs(t, err, errUnsigned, "another command")

	when := binary.BigEndian.AppendUint64(nil, uint64(time.Now().Add(-signedFor-time.Second).UnixNano()))
	proof, err := server.authority.Prove(digest("use-key", when, nil), 5)
	require.NoError(t, err)
	_, err = client.Open("use-key", append(append(when, byte(len(proof))), proof...))
	require.ErrorIs(t, err, errLate)
}
