package catalog

import (
	"concord/catalog/acl"
	"concord/catalog/entry"
)

// Permissions for writes of config entries.

func (w *WriteConfigEntry) permit(a *applier, by *Rights) error {
	if err := a.permitEntry(by, w.Entry.Kind, w.Entry.Name); err != nil {
		return err
	}
	for _, service := range entry.Services(w.Entry.Entry()) {
		if err := by.Need(acl.Service, acl.Read, service); err != nil {
			return err
		}
	}
	return a.permitChains(by, w.Entry.Kind, w.Entry.Name, &w.Entry)
}

func (d *DeleteConfigEntry) permit(a *applier, by *Rights) error {
	if err := a.permitEntry(by, d.Kind, d.Name); err != nil {
		return err
	}
	return a.permitChains(by, d.Kind, d.Name, nil)
}

// permitEntry tells why a client may not write or delete an entry. The catalog finds an entry in any case of letters, so
// the client also needs the permission for the name that the stored entry has.
func (a *applier) permitEntry(by *Rights, kind, name string) error {
	k, err := entry.Find(kind)
	if err != nil {
		return err
	}
	if err := by.Need(k.Write, acl.Write, entrySubject(k.Write, name)); err != nil || a.format < SinceOwners {
		return err
	}
	if old := a.configEntry(kind, name); old != nil && !by.Allows(k.Write, acl.Write, entrySubject(k.Write, old.Name)) {
		return errDenied
	}
	return nil
}

// entrySubject is the name that a permission is about: that of the entry, unless the permission has none.
func entrySubject(kind acl.Resource, name string) string {
	if kind == acl.Service || kind == acl.Intentions {
		return name
	}
	return ""
}
