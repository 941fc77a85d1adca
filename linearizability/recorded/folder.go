package recorded

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
)

// jepsenFiles are the files in which the folder of a Jepsen run may have its history, the most exact first.
var jepsenFiles = []string{"history.edn", "history.json", "history.txt", "jepsen.log"}

// loadFolder reads the folder of a Jepsen run, or else that of one of etcd's robustness tests.
func loadFolder(ctx context.Context, dir string, o Options) (*Recording, error) {
	clients, _ := fs.Glob(os.DirFS(dir), "client-*/operations.json") // the pattern is valid
	for _, name := range jepsenFiles {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.IsDir() || clients != nil {
			continue
		}
		r, err := LoadContext(ctx, filepath.Join(dir, name), o)
		if err == nil {
			r.Notes = append(r.Notes, "Of the folder, only "+name+" is read.")
		}
		return r, err
	}
	return o.finish(readEtcdFolder(ctx, dir))
}
