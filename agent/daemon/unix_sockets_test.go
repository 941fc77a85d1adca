package daemon

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSockets(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "s")
	s := UnixSockets{Mode: "0660", User: strconv.Itoa(os.Getuid()), Group: strconv.Itoa(os.Getgid())}
	l, err := s.listen(path)
	require.NoError(t, err)
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.Equal(t, os.ModeSocket|0o660, info.Mode())
	_, err = s.listen(path)
	require.ErrorContains(t, err, "another program listens")
	l.(*net.UnixListener).SetUnlinkOnClose(false) // as after a crash
	require.NoError(t, l.Close())
	require.FileExists(t, path)
	l, err = s.listen(path)
	require.NoError(t, err)
	require.NoError(t, l.Close())

	for want, s := range map[string]UnixSockets{
		"invalid mode specified: rw":              {Mode: "rw"},
		"failed to look up user nobody-at-all":    {User: "nobody-at-all"},
		"failed to look up group nobody-at-all: ": {Group: "nobody-at-all"},
	} {
		_, err := s.listen(path)
		require.ErrorContains(t, err, want)
	}
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	_, err = s.listen(path)
	require.ErrorContains(t, err, "not a socket")
}
