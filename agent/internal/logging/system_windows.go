package logging

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// CheckSyslog returns an error on a system that cannot have a syslog.
func CheckSyslog() error { return errors.New("Windows has no syslog: write to a file instead") }

func dialSyslog(int, string) (syslogWriter, error) { return nil, CheckSyslog() }

// openAppending opens or creates a file that may be renamed while it is open. os.OpenFile does not allow that.
func openAppending(path string) (*os.File, error) {
	const (
		access = windows.FILE_GENERIC_WRITE&^windows.FILE_WRITE_DATA | windows.FILE_READ_ATTRIBUTES
		share  = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	)
	var file windows.Handle
	name, err := windows.UTF16PtrFromString(path)
	if err == nil {
		file, err = windows.CreateFile(name, access, share, nil, windows.OPEN_ALWAYS, windows.FILE_ATTRIBUTE_NORMAL, 0)
	}
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(file), path), nil
}
