//go:build unix

package command

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// start replaces this program by Envoy. The configuration has the token, so it is in a file that nobody else finds.
func (f *envoyFlags) start(config []byte, args []string) error {
	binary, err := exec.LookPath(cmp.Or(f.binary, "envoy"))
	if err != nil {
		return fmt.Errorf("Couldn't find envoy binary: %w: install Envoy, or name it with -envoy-binary", err)
	}
	file, err := namelessFile(config)
	if err != nil {
		return err
	}
	defer file.Close()
	fd, err := syscall.Dup(int(file.Fd())) // which stays open
	if err != nil {
		return err
	}
	all := append([]string{binary, "--config-path", "/dev/fd/" + strconv.Itoa(fd)}, withUsual(args)...)
	return fmt.Errorf("cannot start %s: %w", binary, syscall.Exec(binary, all, withoutSecrets(os.Environ())))
}

// namelessFile returns a file that is ready to be read from its start. That matters on macOS, where opening /dev/fd/N
// only duplicates the descriptor, with its offset: see fd(4).
func namelessFile(content []byte) (*os.File, error) {
	file, err := os.CreateTemp("", "envoy-*.json")
	if err != nil {
		return nil, err
	}
	if err = os.Remove(file.Name()); err == nil {
		_, err = file.WriteAt(content, 0)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
