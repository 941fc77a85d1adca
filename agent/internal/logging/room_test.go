//go:build system && unix

package logging

import (
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A line that does not fit is not begun, and the next one does not continue it. The limit for files holds for a whole
// process, so the test has one of its own.
func TestAFileWithoutRoom(t *testing.T) {
	if path := os.Getenv("FILE_WITHOUT_ROOM"); path != "" {
		signal.Ignore(syscall.SIGXFSZ)
		l, err := OpenFile(FileConfig{Path: path})
		require.NoError(t, err)
		write(t, l, "first\n")
		var room syscall.Rlimit
		require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &room))
		small := room
		small.Cur = 10
		require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &small))
		_, err = l.Write([]byte("second\n"))
		require.ErrorIs(t, err, syscall.EFBIG)
		require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &room))
		write(t, l, "third\n")
		return
	}
	t.Parallel()
	path := t.TempDir() + "/x.log"
	c := exec.Command(os.Args[0], "-test.run=^TestAFileWithoutRoom$")
	c.Env = append(os.Environ(), "FILE_WITHOUT_ROOM="+path)
	out, err := c.CombinedOutput()
	require.NoError(t, err, string(out))
	require.Equal(t, []string{"first\nthird\n"}, logFiles(t, path[:len(path)-len(".log")]))
}
