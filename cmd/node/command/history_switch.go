package command

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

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
	return func() {
		switch on, known := c.recording(10 * time.Second); {
		case was && !known:
			c.ui.Warn(fmt.Sprintf("Warning: This may have turned the history off, which deletes its records. "+
				"Check with '%s history status' and a token that is valid now.", version.Program()))
		case was && !on:
			c.ui.Warn("Warning: This has turned the history off, and deleted all its records. To record changes again, " +
				"run:\n    " + c.enableHistory())
		case on && knew && !was:
			c.ui.Warn("This has turned the history on: from now on, the servers keep old and deleted values.")
		case known && !knew:
			c.ui.Warn("The history is now " + map[bool]string{true: "on.", false: "off."}[on])
		}
	}
}

// watchEntry is watchHistory for a write of a config entry.
func (c *call) watchEntry(kind string) (report func()) {
	if kind != entry.KindHistory {
		return func() {}
	}
	return c.watchHistory()
}

// warnOfRecordedSecrets says if an entry lets the history record keys that it leaves out by default.
func (c *call) warnOfRecordedSecrets(e entry.Entry) {
	h, ok := e.(*entry.History)
	if !ok || h.ExcludePrefixes == nil || h.Enabled != nil && !*h.Enabled {
		return
	}
	for _, secret := range entry.DefaultHistory().ExcludePrefixes {
		if !slices.ContainsFunc(h.ExcludePrefixes, func(p string) bool { return strings.HasPrefix(secret, p) }) {
			c.ui.Warn(fmt.Sprintf("Warning: ExcludePrefixes replaces the default, and does not cover %q. The history now "+
				"keeps old and deleted values of those keys. Add %[1]q to the list if Vault stores its data there.", secret))
		}
	}
}
