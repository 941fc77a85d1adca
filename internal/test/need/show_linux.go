package need

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// writeToParent writes to the standard error of the parent process.
func writeToParent(text string) bool {
	// A copy of the parent's descriptor shares its position in a file. Not every system hands one out.
	if parent, err := unix.PidfdOpen(os.Getppid(), 0); err == nil {
		defer unix.Close(parent)
		if fd, err := unix.PidfdGetfd(parent, 2, 0); err == nil {
			f := os.NewFile(uintptr(fd), "stderr of the parent")
			defer f.Close()
			_, err = f.WriteString(text)
			return err == nil
		}
	}
	open := fmt.Sprintf("/proc/%d/fd/", os.Getppid())
	out, _ := os.Stat(open + "1")
	to, err := os.Stat(open + "2")
	if err != nil || to.Mode().IsRegular() && os.SameFile(out, to) { // the next "ok" would overwrite the text
		return false
	}
	return appendTo(open+"2", text) == nil
}
