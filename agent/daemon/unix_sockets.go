package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/user"
	"strconv"
	"syscall"
)

// UnixSockets are unix sockets that the HTTP API listens on, too.
type UnixSockets struct {
	Paths []string
	// User and Group are names or numbers; empty: those of the agent. Mode is octal; empty: only the agent's user may
	// connect.
	User, Group, Mode string
}

// listen opens a socket. It takes the place of one that an earlier agent left, but of nothing else.
func (s *UnixSockets) listen(path string) (net.Listener, error) {
	switch info, err := os.Lstat(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case info.Mode()&fs.ModeSocket == 0:
		return nil, fmt.Errorf("%s exists and is not a socket: choose another path", path)
	default:
		if c, err := net.Dial("unix", path); err == nil {
			return nil, errors.Join(fmt.Errorf("another program listens on %s: choose another path", path), c.Close())
		}
		if err := os.Remove(path); err != nil {
			return nil, err
		}
	}
	l, err := net.Listen("unix", path)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w: choose a directory that the agent may write to, such as /run/concord-client under "+
			"the unit concord-client", err)
	}
	if err != nil {
		return nil, err
	}
	if err := s.protect(path); err != nil {
		return nil, errors.Join(fmt.Errorf("Failed setting up socket: %w", err), l.Close())
	}
	return l, nil
}

// Check tells why the sockets could not get their owner and mode on this host.
func (s *UnixSockets) Check() (err error) {
	if len(s.Paths) > 0 {
		_, _, _, err = s.access()
	}
	return err
}

func (s *UnixSockets) access() (uid, gid int, mode uint64, err error) {
	uid, gid, mode = -1, -1, 0o700
	if s.User != "" {
		if uid, err = strconv.Atoi(s.User); err != nil {
			u, err := user.Lookup(s.User)
			if err != nil {
				return 0, 0, 0, fmt.Errorf("failed to look up user %s: %w", s.User, err)
			}
			uid, _ = strconv.Atoi(u.Uid) // a number wherever there are unix sockets
		}
	}
	if s.Group != "" {
		if gid, err = strconv.Atoi(s.Group); err != nil {
			g, err := user.LookupGroup(s.Group)
			if err != nil {
				return 0, 0, 0, fmt.Errorf("failed to look up group %s: %w", s.Group, err)
			}
			gid, _ = strconv.Atoi(g.Gid)
		}
	}
	if s.Mode != "" {
		if mode, err = strconv.ParseUint(s.Mode, 8, 9); err != nil {
			return 0, 0, 0, fmt.Errorf("invalid mode specified: %s", s.Mode)
		}
	}
	return uid, gid, mode, nil
}

// protect says who may connect.
func (s *UnixSockets) protect(path string) error {
	uid, gid, mode, err := s.access()
	if err != nil {
		return err
	}
	if err := os.Chmod(path, fs.FileMode(mode)); err != nil {
		return err
	}
	return os.Chown(path, uid, gid)
}
