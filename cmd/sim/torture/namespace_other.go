//go:build !linux

package torture

import (
	"errors"
	"os/exec"
)

var errNeedsLinux = errors.New("network namespaces need Linux")

func namespacesWork() error { return errNeedsLinux }

func namespaced(string, ...string) *exec.Cmd { return &exec.Cmd{Err: errNeedsLinux} }

func inOwnNetwork(string) *exec.Cmd { return &exec.Cmd{Err: errNeedsLinux} }
