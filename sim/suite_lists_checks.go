package sim

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"concord/agent/node"
	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/sim/invariants"
)

// wholeLists are the results that a datacenter's servers have had. They outlast a rebuild, because a response may still
// be on its way to another datacenter. Each list names its cluster.
type wholeLists map[listResult]bool

func (w *World) wholeLists() wholeLists {
	lists := stateOf[wholeLists](w)
	if *lists == nil {
		*lists = wholeLists{}
	}
	return *lists
}

// listResult is a query with its token and its answer, as they are encoded.
type listResult struct{ query, token, answer string }

func (w *World) listResult(q catalog.Query, token string, a catalog.Answer) listResult {
	if !w.Options.ACLs {
		token = ""
	}
	return listResult{string(wire.AppendQuery(nil, q)), token, string(wire.AppendResponse(nil, &wire.Response{Answer: &a}))}
}

// noteWholeList follows each read of a server.
func (h *Host) noteWholeList(t *node.ReadTask) {
	w := h.w
	if t.Response.Code != wire.OK || !catalog.Followable(t.Query) {
		return
	}
	whole, err := readWholeList(h.disk.machine, t)
	if err != nil {
		w.fail("copies", "%s serves %T, although its store says: %v", h.name, t.Query, err)
		return
	}
	if _, partial := t.Response.Answer.Value.(*catalog.Changes); partial {
		w.cover("a client agent got the changes of a list")
	}
	token := ""
	if t.Client != nil {
		token = t.Client.Token
	}
	w.wholeLists()[w.listResult(t.Query, token, whole)] = true
}

// readWholeList uses neither the caches nor the journal.
func readWholeList(m *machine.Machine, t *node.ReadTask) (catalog.Answer, error) {
	var rights *catalog.Rights
	if t.Client != nil {
		found, _, err := m.Evaluate(&catalog.RightsQuery{Client: t.Client.ForQuery(t.Query)})
		if err != nil {
			return found, err
		}
		rights = found.Value.(*catalog.Rights)
	}
	q := catalog.AsSeenBy(rights, t.Query)
	a, applied, err := m.Evaluate(q)
	if a.Epoch = m.EpochAt(applied); err != nil || t.Client == nil {
		return a, err
	}
	return catalog.Redact(rights, time.Unix(0, int64(t.Time)), q, a)
}

// checkCopy takes the response of a client agent to the read of a list in this datacenter.
func (w *World) checkCopy(h *Host, req *wire.Request, resp *wire.Response) {
	switch q := req.Read.Query; {
	case strings.Contains(resp.Err, "report this bug"):
		w.fail("copies", "%s fails to read %s: %s", h.name, invariants.Brief(q), resp.Err)
	case resp.Code == wire.OK && !w.wholeLists()[w.listResult(q, req.Token, *resp.Answer)]:
		w.fail("copies", "%s has a result of %s at index %d that no server had for that token%s", h.name,
			invariants.Brief(q), resp.Answer.Index, w.nearestDifference(w.listResult(q, req.Token, *resp.Answer)))
	}
}

// nearestDifference compares a wrong result with the servers' one whose index is nearest, if they had any.
func (w *World) nearestDifference(wrong listResult) string {
	var whole []string
	for r := range w.wholeLists() {
		if r.query == wrong.query && r.token == wrong.token {
			whole = append(whole, r.answer)
		}
	}
	if len(whole) == 0 {
		return ""
	}
	decode := func(answer string) *catalog.Answer {
		resp, _ := wire.DecodeResponse([]byte(answer)) // listResult has encoded it
		return resp.Answer
	}
	got := decode(wrong.answer)
	distance := func(answer string) uint64 {
		index := decode(answer).Index
		return max(index, got.Index) - min(index, got.Index)
	}
	nearest := slices.MinFunc(whole, func(a, b string) int {
		return cmp.Or(cmp.Compare(distance(a), distance(b)), cmp.Compare(a, b))
	})
	return ":" + invariants.Difference("the agent's result", got, "the servers' result", decode(nearest))
}
