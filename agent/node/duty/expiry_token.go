package duty

import (
	"time"

	"concord/catalog"
)

// tokenTimeouts only clean up: nobody can use an expired token, even while it is still stored.
func tokenTimeouts(tokens any) (all []timeout) {
	for _, t := range tokens.([]*catalog.Token) {
		all = append(all, timeout{name: t.AccessorID, by: &catalog.EndTokens{Accessors: []string{t.AccessorID}},
			until: time.Duration(t.ExpirationTime.UnixNano()), createIndex: t.CreateIndex,
			fingerprint: catalog.Fingerprint(t.SecretID)})
	}
	return all
}

// expireToken deletes a token only if it has not changed since a scan, because a client may have given its accessor ID
// to a new token meanwhile. That write may also still be queued, which only the command itself can find out.
func (e *Expiry) expireToken(l Leadership, x timeout) {
	switch stored := e.unchanged[x.fingerprint]; {
	case x.retry:
		// The last attempt may still be in the log, with a new token behind it. An empty command waits for it.
		e.propose(l, x, &catalog.EndTokens{}, func() { e.rescan(x.name) })
	case stored.name != x.name || stored.until != x.until:
		e.rescan(x.name)
	default:
		end := &catalog.EndTokens{Accessors: []string{x.name}, ExpiredBy: time.Unix(0, int64(x.until))}
		e.propose(l, x, end, func() { e.rescan(x.name) })
	}
}

// rescan gives up a deletion. The next scan starts a timer for the record that has the name then.
func (e *Expiry) rescan(name string) {
	if e.timers[name] == nil {
		delete(e.timers, name)
		delete(e.expired, name)
		e.changed()
	}
}

// tokenChanged notes that a token was created, changed or deleted.
func (e *Expiry) tokenChanged(fingerprint string) {
	delete(e.unchanged, fingerprint)
	if e.newer != nil {
		e.newer[fingerprint] = true
	}
}
