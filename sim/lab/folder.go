package lab

import (
	"errors"
	"os"
	"path/filepath"
)

// realFolder has the files of a durable machine. A database needs those of the operating system, so the lab cannot
// tear its writes. Instead it keeps a copy as of the last Sync, to which a power cut may return.
type realFolder struct{ root string }

func (f *realFolder) present() string { return filepath.Join(f.root, "present") }
func (f *realFolder) synced() string  { return filepath.Join(f.root, "synced") }

// dir returns the machine's directory, and creates it at the first call.
func (f *realFolder) dir() string {
	if f.root == "" {
		var err error
		f.root, err = os.MkdirTemp("", "lab-machine-")
		mustFiles(err)
		mustFiles(errors.Join(os.Mkdir(f.present(), 0o700), os.Mkdir(f.synced(), 0o700)))
	}
	return f.present()
}

func (f *realFolder) sync() { replaceDir(f.synced(), f.present()) }

// loseUnsynced needs a machine that is closed.
func (f *realFolder) loseUnsynced() { replaceDir(f.present(), f.synced()) }

func (f *realFolder) remove() {
	if root := f.root; root != "" {
		f.root = ""
		mustFiles(os.RemoveAll(root))
	}
}

func replaceDir(to, from string) {
	mustFiles(os.RemoveAll(to))
	mustFiles(os.CopyFS(to, os.DirFS(from)))
}

func mustFiles(err error) {
	if err != nil {
		panic(violated("stopped", "the lab cannot keep the files of a durable machine: %v: check TMPDIR", err))
	}
}
