package local

// await has the clients that wait until the servers have answered to their changes. Programs look for a service right
// after they have registered it.
type await struct {
	noting bool
	change uint64         // counts the calls of Note
	noted  map[group]bool // out of sync since Note
	told   map[group][]func()
	client string           // who makes the change since Note
	caller string           // and with which token
	causes map[group]string // who has put a group out of sync; empty: the agent, or several
}

// Note begins a change of which a client wants to know when the servers have it (Await). The client's address
// becomes Op.For.
func (l *State) Note(client string) {
	w := &l.sync.await
	w.change++
	w.noting, w.noted, w.client = true, map[group]bool{}, client
}

// Caller gives the token of the client since Note, as a catalog.Fingerprint. The agent first tries to write the change
// with it, so that the history names who made it.
func (l *State) Caller(token string) { l.sync.await.caller = token }

// Await calls done once the servers have answered to what changed since Note, or cannot be asked now.
func (l *State) Await(done func()) {
	w := &l.sync.await
	w.noting, w.client, w.caller = false, "", ""
	left := 1
	one := func() {
		if left--; left == 0 {
			done()
		}
	}
	for g := range w.noted { // in whatever order
		if l.sync.queued[g] || l.sync.busy[g] {
			left++
			w.told[g] = append(w.told[g], one)
		}
	}
	one()
}

func (w *await) note(g group) {
	if w.noting {
		w.noted[g] = true
	}
	if earlier, ok := w.causes[g]; ok && earlier != w.client {
		w.causes[g] = ""
	} else {
		w.causes[g] = w.client
	}
}

// over tells the clients that wait for a group.
func (w *await) over(g group) {
	told := w.told[g]
	delete(w.told, g)
	delete(w.causes, g)
	for _, f := range told {
		f()
	}
}

// giveUp tells all clients that the servers cannot be asked now.
func (w *await) giveUp() {
	for g := range w.told { // in whatever order
		w.over(g)
	}
}
