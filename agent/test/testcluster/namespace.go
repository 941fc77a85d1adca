package testcluster

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

const inNamespace = "CONCORD_TEST_NAMESPACE"

// InNamespace runs a test again in a network of its own, and returns false. In that run it gives ip the commands, and
// returns true. There the test may change addresses and firewalls.
func InNamespace(t *testing.T, commands ...string) bool {
	t.Helper()
	if os.Getenv(inNamespace) == t.Name() {
		ip := exec.Command("ip", "-batch", "-")
		ip.Stdin = strings.NewReader("link set lo up\n" + strings.Join(commands, "\n") + "\n")
		out, err := ip.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return true
	}
	if out, err := exec.Command("unshare", "-n", "ip", "link").CombinedOutput(); err != nil {
		need.Missing(t, "root", "unshare and ip make no network: %v %s", err, out)
	}
	again := exec.Command("unshare", append(append([]string{"-n"}, os.Args...), "-test.v",
		"-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")...)
	again.Env = append(os.Environ(), inNamespace+"="+t.Name())
	out, err := again.CombinedOutput()
	t.Logf("%s", out)
	require.NoError(t, err)
	return false
}
