package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"concord/agent/node/runner"
	"concord/store"
)

// damageFile is there if the server's state is unusable, or missing.
const damageFile = "DAMAGED"

// statelessNote is the text of that file while a server has only its log.
const statelessNote = "this server has kept its log, and waits for a state"

func (d *Dir) notePath() string { return filepath.Join(d.Server(), damageFile) }

// NoteDamage makes the next start know of damage that it might not find by itself.
func (d *Dir) NoteDamage(why error) error { return d.writeNote(why.Error()) }

func (d *Dir) writeNote(text string) error {
	d.noting.Lock()
	defer d.noting.Unlock()
	return runner.WriteFile(d.notePath(), []byte(text+"\n"))
}

// Damage is a store.ErrDamaged if an earlier run has noted damage.
func (d *Dir) Damage() error {
	why, err := os.ReadFile(d.notePath())
	first, _, _ := strings.Cut(string(why), "\n")
	if os.IsNotExist(err) || first == statelessNote {
		return nil
	}
	if _, detail, ok := strings.Cut(first, " ("); ok { // the advice before it may be that of an earlier release
		first = strings.TrimSuffix(detail, ")")
	}
	return errors.Join(fmt.Errorf("%w (found earlier: %s)", store.ErrDamaged, first), err)
}

// RecheckDamage is Damage for a server that nobody can send a state. It removes the note if the state reads whole,
// because a read error may have passed.
func (d *Dir) RecheckDamage(v runner.Volume) error {
	if noted := d.Damage(); noted == nil || !v.StateIsWhole(d.Server()) {
		return noted
	}
	return remove(d.notePath())
}

// removeStatelessNote leaves a note of new damage in place.
func (d *Dir) removeStatelessNote() error {
	d.noting.Lock()
	defer d.noting.Unlock()
	if d.Damage() != nil {
		return nil
	}
	return remove(d.notePath())
}
