package health

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUsableAddress(t *testing.T) {
	t.Parallel()
	for _, a := range []string{"", "10.0.0.5", "::1", "fe80::1%eth0", "::ffff:10.0.0.5", "db", "my_app_1", "a-b.example.",
		"123456789012", "bücher.example", "/run/a.sock", "unix:///run/a.sock"} {
		require.True(t, UsableAddress(a), a)
	}
	for _, a := range []string{"10.0.0.5:8080", "db:80", "[::1]:80", "http://10.0.0.5", "10.0.0.5/24", "10.0.0.256", "10.0.5",
		"a b", "a..b", "10.0.0.5\n", "${HOST}"} {
		require.False(t, UsableAddress(a), a)
	}
}
