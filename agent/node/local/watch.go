package local

import "concord/catalog"

// startWatch waits for a change of this node's services after the index. So the agent finds changes by other clients at
// once, and not only with the next full sync.
func (l *State) startWatch(after uint64) {
	if l.sync.watch != 0 || after == 0 {
		return
	}
	l.sync.watch, l.sync.watchAfter = l.sync.nextID(), after
	l.out.Requests = append(l.out.Requests, Op{ID: l.sync.watch, Token: l.tokens.Agent, After: after, Wait: watchWait,
		Queries: []catalog.Query{&catalog.NodeServicesQuery{Node: l.cfg.Node}}})
}

// watched ends a watch. After a failure the next full sync begins another.
func (l *State) watched(reply Reply) {
	l.sync.watch = 0
	switch {
	case reply.Denied: // the full sync reports the token
		l.fullSyncAt(max(l.soon(1), l.sync.comparedAt+watchSpacing))
	case reply.Err != nil || len(reply.Answers) != 1:
	case reply.Answers[0].Index == l.sync.watchAfter:
		l.startWatch(l.sync.watchAfter)
	default: // perhaps this agent caused it: the full sync will tell
		l.fullSyncAt(max(l.soon(1), l.sync.comparedAt+watchSpacing))
	}
}
