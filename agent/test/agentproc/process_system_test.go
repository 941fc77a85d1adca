//go:build system && linux

package agentproc

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAProcessEndsWithItsParent(t *testing.T) {
	if os.Getenv("AS_PARENT") != "" {
		child := exec.Command("sh", "-c", "echo runs; kill -9 $PPID; while kill -0 $PPID; do :; done; echo survives")
		child.Stdout = os.Stdout
		p := &Process{}
		require.NoError(t, p.Start(child))
		<-p.Exited
		return
	}
	t.Setenv("AS_PARENT", "1")
	out, _ := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$").Output() // it fails, because it is killed
	require.Equal(t, "runs\n", string(out))
}
