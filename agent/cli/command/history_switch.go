package command

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/version"
)

// recording tells whether the history is on, which any token may ask. known is false if no server says so in time.
func (c *call) recording(patience time.Duration) (on, known bool) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_, err := c.readHistory(ctx, url.Values{"kind": {"history"}, "limit": {"1"}, "stale": nil}) // also with -stale
	return err == nil, err == nil || isStatus(err, http.StatusGone)
}

// watchHistory precedes a write that may turn the history on or off. After the write, report says if it has.
func (c *call) watchHistory() (report func()) {
	was, knew := c.recording(2 * time.Second) // without a leader, the write will wait for one
	var excluded []string
	if was {
		excluded, _ = c.exclusions()
	}
	return func() {
		switch on, known := c.recording(10 * time.Second); {
		case on && was:
			c.warnOfEndedExclusions(excluded)
		case was && !known:
			c.ui.Warn(fmt.Sprintf("Warning: This may have turned the history off, which deletes its records. "+
				"Check with '%s history status' and a token that is valid now.", version.Program()))
		case was && !on:
			c.ui.Warn("Warning: This has turned the history off, and deleted all its records. To record changes again, " +
				"run:\n    " + c.enableHistory(excluded...))
		case on && knew && !was:
			c.ui.Warn("This has turned the history on: from now on, the servers keep old and deleted values.")
		case known && !knew:
			c.ui.Warn("The history is now " + map[bool]string{true: "on.", false: "off."}[on])
		}
	}
}

// exclusions returns the ExcludePrefixes in force; false: the token may not read them, or no server says them in time.
func (c *call) exclusions() ([]string, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	var s catalog.HistoryStatus
	code, _, body, err := c.api.Read(ctx, historyPath+"/status", nil)
	known := err == nil && code == http.StatusOK && json.Unmarshal(body, &s) == nil
	return s.ExcludePrefixes, known
}

// warnOfEndedExclusions names the prefixes whose keys the history has begun to record. A deletion of the entry does
// that, and so can a restore.
func (c *call) warnOfEndedExclusions(was []string) {
	now, known := c.exclusions()
	for _, prefix := range was {
		if known && !covers(now, prefix) && entry.PrefixMistake(prefix) == "" {
			c.ui.Warn(fmt.Sprintf("Warning: The history no longer excludes %q: from now on, the servers keep old and "+
				"deleted values of those keys.", prefix))
		}
	}
}

func covers(prefixes []string, name string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

// otherCase returns a prefix as keys spell it, if none spells it as given; empty: some do, or none has it at all.
func (c *call) otherCase(prefix string) string {
	found := ""
	for part := range strings.SplitAfterSeq(prefix, "/") {
		var names []string
		if part == "" || c.api.Get(kvPath(found), url.Values{"keys": {""}, "separator": {"/"}}, &names) != nil {
			break
		}
		want := found + part
		i := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, want) })
		if i < 0 {
			i = slices.IndexFunc(names, func(name string) bool {
				return len(name) >= len(want) && strings.EqualFold(name[:len(want)], want)
			})
		}
		if i < 0 {
			break
		}
		found = names[i][:len(want)]
	}
	if len(found) < len(prefix) || found == prefix {
		return ""
	}
	return found
}

// watchEntry is watchHistory for a write of a config entry.
func (c *call) watchEntry(kind string) (report func()) {
	if kind != entry.KindHistory {
		return func() {}
	}
	return c.watchHistory()
}

// warnOfRecordedSecrets says if an entry lets the history record keys that it leaves out by default, or that the entry
// names in other letters.
func (c *call) warnOfRecordedSecrets(e entry.Entry) {
	h, ok := e.(*entry.History)
	if !ok || h.ExcludePrefixes == nil || h.Enabled != nil && !*h.Enabled {
		return
	}
	for _, prefix := range h.ExcludePrefixes {
		if other := c.otherCase(prefix); other != "" && !covers(h.ExcludePrefixes, other) {
			c.ui.Warn(fmt.Sprintf("Warning: No key begins with %q, but some begin with %q. ExcludePrefixes tells upper "+
				"from lower case, so the history keeps their old values.", prefix, other))
		}
	}
	for _, secret := range entry.DefaultHistory().ExcludePrefixes {
		if !covers(h.ExcludePrefixes, secret) {
			c.ui.Warn(fmt.Sprintf("Warning: ExcludePrefixes replaces the default, and does not cover %q. The history now "+
				"keeps old and deleted values of those keys. Add %[1]q to the list if Vault stores its data there.", secret))
		}
	}
}
