package logging

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// logFiles are the texts of the log files that begin with a path, oldest first.
func logFiles(t *testing.T, path string) []string {
	names, err := filepath.Glob(path + "*.log")
	require.NoError(t, err)
	slices.Sort(names)
	var out []string
	for _, name := range names {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		out = append(out, string(text))
	}
	return out
}

func write(t *testing.T, l *File, lines ...string) {
	for _, line := range lines {
		_, err := l.Write([]byte(line))
		require.NoError(t, err)
	}
}

func TestFilesByLength(t *testing.T) {
	t.Parallel()
	for keep, want := range map[int][]string{0: {"aaaa", "bbbb", "cc"}, 1: {"bbbb", "cc"}, -1: {"cc"}} {
		path := filepath.Join(t.TempDir(), "x.log")
		l, err := OpenFile(FileConfig{Path: path, MaxBytes: 3, MaxFiles: keep})
		require.NoError(t, err)
		write(t, l, "aa", "aa", "bb", "bb", "cc")
		require.Equal(t, want, logFiles(t, strings.TrimSuffix(path, ".log")))
	}
}

func TestRotationSparesAnotherAgentsLog(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "agent")
	require.NoError(t, os.WriteFile(name+"-2.log", nil, 0o600))
	l, err := OpenFile(FileConfig{Path: name + ".log", MaxBytes: 1, MaxFiles: -1})
	require.NoError(t, err)
	write(t, l, "a", "b")
	require.FileExists(t, name+"-2.log")
}

func TestFilesByAge(t *testing.T) {
	t.Parallel()
	dir := t.TempDir() + "/"
	l, err := OpenFile(FileConfig{Path: dir, MaxAge: time.Hour})
	require.NoError(t, err)
	write(t, l, "a")
	l.began = l.began.Add(-time.Hour)
	write(t, l, "b")
	require.Equal(t, []string{"a", "b"}, logFiles(t, dir+"consul"))
}

func TestFileThatIsGone(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "logs")
	require.NoError(t, os.Mkdir(dir, 0o700))
	l, err := OpenFile(FileConfig{Path: dir + "/"})
	require.NoError(t, err)
	write(t, l, "a")
	require.NoError(t, os.RemoveAll(dir))
	_, err = l.Write([]byte("b"))
	require.Error(t, err)
	require.NoError(t, os.Mkdir(dir, 0o700))
	write(t, l, "c")
	require.Equal(t, []string{"c"}, logFiles(t, dir+"/consul"))

	// logrotate moves the file and may create another one; the next start continues that.
	path := filepath.Join(dir, "consul.log")
	require.NoError(t, os.Rename(path, filepath.Join(dir, "consul.log.1")))
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	write(t, l, "d")
	l, err = OpenFile(FileConfig{Path: dir})
	require.NoError(t, err)
	write(t, l, "e")
	require.Equal(t, []string{"de"}, logFiles(t, dir+"/consul"))
}
