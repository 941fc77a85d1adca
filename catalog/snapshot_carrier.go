package catalog

import "strings"

// Archives that an agent of concord.2 made for later servers have carriers. A carrier is a config entry of the kind
// rate-limit, which that release copied without reading its text. The text has a record that the release did not know.
const (
	carrierMark  = "carries " // begins the text. The record's kind, a space and its own text follow.
	kindFounding = "founding"
)

// Unpack returns the record in a carrier, or else the entry.
func Unpack(e *ConfigEntry) Portable {
	carried, is := strings.CutPrefix(e.Text, carrierMark)
	if !is {
		return e
	}
	inner := *e
	if inner.Kind, inner.Text, _ = strings.Cut(carried, " "); inner.Kind == kindFounding {
		return &Founding{e.RaftIndex}
	}
	return &inner
}
