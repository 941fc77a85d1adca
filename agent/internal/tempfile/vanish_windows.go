package tempfile

import (
	"os"

	"golang.org/x/sys/windows"
)

// vanishing opens the file again, because Windows does not remove one that is open.
func vanishing(f *os.File) (*os.File, error) {
	f.Close()
	again, err := os.OpenFile(f.Name(), os.O_RDWR|windows.O_FILE_FLAG_DELETE_ON_CLOSE, 0)
	if err != nil {
		os.Remove(f.Name())
	}
	return again, err
}
