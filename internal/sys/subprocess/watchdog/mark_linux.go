package watchdog

import "golang.org/x/sys/unix"

// stamp puts the mark on each process that this program starts before it calls restore. Linux ignores RLIMIT_LOCKS, but
// passes it on, so it survives "env -i" and a changed process title. A subreaper would lose its orphans when killed.
func stamp(mark uint64) (restore func()) {
	var old unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_LOCKS, &old) != nil {
		return func() {}
	}
	_ = unix.Setrlimit(unix.RLIMIT_LOCKS, &unix.Rlimit{Cur: mark, Max: old.Max}) // the environment has the mark too
	return func() { unix.Setrlimit(unix.RLIMIT_LOCKS, &old) }
}

func stamped(pid int, mark uint64) bool {
	var limit unix.Rlimit
	return unix.Prlimit(pid, unix.RLIMIT_LOCKS, nil, &limit) == nil && limit.Cur == mark
}
