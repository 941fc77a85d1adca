package catalog

import "strings"

// Unattributed begins the Origin.Address of a write that an agent makes for its own node, with another token than that
// of the client who caused it. The mark is in the address so that all releases store the same row.
const Unattributed = "sync:"

// author returns the token and the address to which a change is attributed. The mark counts only for what an agent's
// sync can change, so it hides the author of nothing else.
func (r *historyRow) author() (accessor, address string) {
	address, marked := strings.CutPrefix(r.text(textAddress), Unattributed)
	if marked && (strings.EqualFold(r.text(textNode), r.text(textAgent)) || r.text(textCause) == causeSessionEnded) {
		return "", address
	}
	return r.text(textAccessor), address
}

// isBy tells whether a change is attributed to a token.
func (r *historyRow) isBy(accessor string) bool {
	if !strings.EqualFold(r.text(textAccessor), accessor) {
		return false
	}
	author, _ := r.author()
	return author != ""
}

const causeSessionEnded = "session ended"
