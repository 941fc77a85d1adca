//go:build system

package agenttest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDeletedTreeComesBack(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		_, a := w.recording(Spec{ACL: true, TLS: true})
		a.fill("shop/", 10_000)
		tree := a.run("kv", "export", "shop/")
		deletion := a.run("kv", "delete", "-recurse", "-datacenter=dc1", "shop/")
		require.Regexp(w, `^Success! Deleted keys with prefix: shop/\nDeleted 10000 keys\. To undo this, run:\n`+
			` +\S+ kv revert -datacenter=dc1 -undo=\d+ shop/\n$`, deletion)
		time.Sleep(time.Minute)
		a.run("kv", "put", "other", "stays")
		a.run("kv", "put", "shop/new", "stays")
		require.Regexp(w, `key +shop/ +delete-tree, 10000 keys +".+" token \S+ from 127.0.0.1\S* at agent c1`,
			a.run("history", "-wide", "-limit=3", "-prefix=shop/"))
		require.Equal(w, "[]\n", a.run("kv", "export", "-at=30s", "shop/"))

		revert := a.undo(deletion)
		require.Contains(w, revert, "10000 created, 0 updated, 0 deleted")
		require.Equal(w, "stays\nstays\n", a.run("kv", "get", "other")+a.run("kv", "get", "shop/new"))
		a.run("kv", "delete", "shop/new")
		require.True(w, tree == a.run("kv", "export", "shop/"), "the tree is back, with its values and flags")
		require.Contains(w, a.undo(revert), "0 created, 0 updated, 10000 deleted")
	})
}
