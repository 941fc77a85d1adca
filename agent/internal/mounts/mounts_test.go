package mounts

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestListsMount(t *testing.T) {
	t.Parallel()
	const mounts = "36 35 98:0 /host /etc/my\\040keys rw - ext4 /dev/root rw\n37 35 98:0 / /data rw - ext4 /dev/sdb rw\n"
	for path, want := range map[string]bool{"/etc/my keys": true, "/host": false, "/data/keys": false} {
		require.Equal(t, want, listsMount(mounts, path), path)
	}
}
