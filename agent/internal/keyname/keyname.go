// Package keyname decides which key a client means by a name that has a shorter spelling, such as /shop/db or a//b.
// Consul takes such a name for the short one. Concord can store both, so the stored keys decide, and they decide the
// same for reads, writes and deletions.
package keyname

import (
	"cmp"
	"path"
	"strings"
)

// Spelling is a name as a client has written it.
type Spelling struct {
	Name string
	// Prefix says that the name stands for all keys that begin with it.
	Prefix bool
	// Plain is the length of the beginning of Name in which all folders have only one spelling.
	Plain int
	// Shorten returns the short spelling of the name, or of one of its folders.
	Shorten func(name string) string
	// Stored tells whether a key has the name or, with prefix, begins with it.
	Stored func(name string, prefix bool) (bool, error)
}

// Choice says which spelling counts.
type Choice uint8

const (
	// Either means that no stored key is near either spelling.
	Either Choice = iota
	AsWritten
	Short
)

// Choose prefers a key that is stored as written, and then one with the short spelling. A new key joins the nearest
// folder that has keys. So it shows in the list of that folder, and hides no list of the other spelling.
func (s Spelling) Choose() (Choice, error) {
	if found, err := s.Stored(s.Name, s.Prefix); found || err != nil {
		return AsWritten, err
	}
	choice, empty, err := s.emptyFolder()
	if err != nil {
		return Either, err
	}
	name, prefix := s.Name, s.Prefix
	if empty != "" {
		name, prefix = empty, true
	}
	if found, err := s.Stored(s.Shorten(name), prefix); found || err != nil {
		return Short, err
	}
	return choice, nil
}

// walked is how many folders are tried in order. A token may be allowed to list a folder but not the one above it, and
// only the order finds the first that it may not list. Deeper folders are bisected, so that a long name needs few
// lookups.
const walked = 16

// emptyFolder returns the outermost folder that has two spellings and no keys as written; empty: there is none. The
// choice is AsWritten if such a folder above it has keys.
func (s Spelling) emptyFolder() (choice Choice, empty string, err error) {
	low, high := s.Plain, len(s.Name) // only the folders that end between them are undecided
	for step := 0; low < high; step++ {
		from := low
		if step >= walked {
			from = (low + high) / 2
		}
		slash := strings.IndexByte(s.Name[from:high], '/')
		if slash < 0 {
			high = from
			continue
		}
		folder := s.Name[:from+slash+1]
		switch found, err := s.Stored(folder, true); {
		case err != nil:
			return Either, "", err
		case found:
			choice, low = AsWritten, len(folder)
		default:
			empty, high = folder, from
		}
	}
	return choice, empty, nil
}

// InPath returns the spelling of an escaped name in a URL, whose short form has no empty segments and no single dots.
// The name must not have the segment "..".
func InPath(name string, prefix bool, stored func(name string, prefix bool) (bool, error)) Spelling {
	s := Spelling{Name: name, Prefix: prefix, Shorten: shortenPath, Stored: stored}
	named, extra := false, false
	for segment := range strings.SplitSeq(name, "/") {
		if segment == "" || segment == "." {
			extra = true
		} else {
			named = true
		}
		if named && extra {
			break
		}
		s.Plain += len(segment) + 1
	}
	return s
}

// Clean returns an escaped name without its empty segments and single dots. It keeps a slash at the end.
func Clean(name string) string {
	short := path.Clean("/" + name)[1:]
	if short != "" && strings.HasSuffix(name, "/") {
		short += "/"
	}
	return short
}

// shortenPath is Clean, but a name that has nothing else stays as it is. So one stored key with a leading slash does
// not decide about all other folders.
func shortenPath(name string) string { return cmp.Or(Clean(name), name) }

// Widens tells whether Clean drops the last segment of a prefix, as in app// or app/. with a dot. The short form then
// selects the whole folder above.
func Widens(prefix string) bool {
	rest := "/" + strings.TrimSuffix(prefix, "/")
	return prefix != "" && (strings.HasSuffix(rest, "/") || strings.HasSuffix(rest, "/."))
}
