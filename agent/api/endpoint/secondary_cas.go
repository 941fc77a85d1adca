package endpoint

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
)

const (
	// noIndex fails every check-and-set. The command is still sent, so that the primary checks its permission, and
	// recognizes a retry.
	noIndex = math.MaxUint64
	// replicaWait is how long a check-and-set that has failed on an old replica waits for that to be renewed.
	replicaWait = 2 * time.Second
)

// changeConfigAt makes a check-and-set of a config entry. index points into the command, and has the client's value,
// which the client may have read in a secondary or in the primary. want has the entry's text, or none for a deletion,
// and the CreateIndex that the client has sent.
func (q *request) changeConfigAt(c catalog.Command, index *uint64, want *catalog.ConfigEntry) (any, error) {
	if catalog.HomeOf(c) != catalog.HomePrimary {
		return q.changeConfigIf(c, want)
	}
	asked, refusal := q.call.Datacenter(), func() error { return nil }
	if primary := q.primary(); primary != asked {
		translated, why, err := q.primaryIndex(primary, *index, want)
		if err != nil {
			return nil, err
		}
		if *index = translated; why != nil {
			refusal = why
		}
	}
	done, err := q.changeConfigIf(c, want)
	if err != nil || done == true {
		return done, err
	}
	q.call.InDatacenter(asked)
	return false, refusal()
}

// primaryIndex translates the index of a replica into that of its original, if both have the same content. With
// noIndex, refusal tells why a retry would fail again, or returns nil.
func (q *request) primaryIndex(primary string, index uint64, want *catalog.ConfigEntry) (
	_ uint64, refusal func() error, _ error) {
	query := &catalog.ConfigEntriesQuery{Kind: want.Kind, Name: want.Name, One: true}
	replica, err := recordIn[catalog.ConfigEntry](q, "", &wire.Read{Query: query, Consistency: wire.Stale})
	replica = orEmpty(replica)
	if err != nil || index < replica.CreateIndex || index > replica.ModifyIndex { // the client has not read it here
		return index, nil, nil
	}
	original, err := recordIn[catalog.ConfigEntry](q, primary, &wire.Read{Query: query})
	if isDenial(err) { // the write names the permission that it lacks
		return index, nil, nil
	} else if err != nil {
		return 0, nil, failedIn(primary, err)
	}
	original = orEmpty(original)
	readThere := want.CreateIndex != 0 && want.CreateIndex == original.CreateIndex && want.CreateIndex != replica.CreateIndex
	readHere := want.CreateIndex == replica.CreateIndex && want.CreateIndex != original.CreateIndex
	switch {
	case readThere, index == 0 && original.Text == "":
		return index, nil, nil
	case index == replica.ModifyIndex && replica.Text == original.Text:
		return original.ModifyIndex, nil, nil
	case index == replica.ModifyIndex:
		return noIndex, func() error { return q.awaitReplica(primary, query, index) }, nil
	case index == original.ModifyIndex && !readHere:
		if !q.mayHaveHad(replica, index) {
			return index, nil, nil
		}
		return noIndex, func() error {
			return call.NewError(http.StatusConflict, fmt.Sprintf("the index %d may be that of an older replica in %s: "+
				"if it is from the primary datacenter, write with ?dc=%s, or -datacenter=%[3]s", index, q.call.Datacenter(),
				primary))
		}, nil
	}
	return noIndex, nil, nil
}

// mayHaveHad tells whether an index is that of a former version of a replica, or whether the history cannot say. A
// version whose end has expired from the history does not count: no client takes that long for a check-and-set.
func (q *request) mayHaveHad(replica *catalog.ConfigEntry, index uint64) bool {
	resp := q.call.Send(&wire.Request{Read: &wire.Read{Query: &catalog.HistoryQuery{Kinds: []string{"entry"},
		Names: catalog.KeyScope{Key: replica.Kind + "/" + replica.Name}, From: catalog.Moment{Index: index + 1}, Limit: 1}}})
	if resp.Code != wire.OK {
		return true
	}
	page := resp.Answer.Value.(*catalog.HistoryPage)
	if len(page.Records) == 0 {
		return page.Error != nil || resp.Answer.Filtered
	}
	var replaced catalog.RaftIndex
	return json.Unmarshal(page.Records[0].Old, &replaced) != nil || replaced.ModifyIndex == index
}

func orEmpty(e *catalog.ConfigEntry) *catalog.ConfigEntry {
	if e == nil {
		return &catalog.ConfigEntry{}
	}
	return e
}

// awaitReplica fails if a replica keeps its index, because a client that reads it again would retry for ever.
func (q *request) awaitReplica(primary string, query catalog.Query, index uint64) error {
	read := &wire.Read{Query: query, Consistency: wire.Stale}
	for end := time.Now().Add(replicaWait); time.Now().Before(end); {
		resp := q.call.Send(&wire.Request{Read: read})
		if err := call.ErrorOf(resp); err != nil {
			return err
		}
		if now := resp.Answer.Value.([]*catalog.ConfigEntry); len(now) == 0 && index != 0 ||
			len(now) > 0 && now[0].ModifyIndex != index {
			return nil
		}
		read = &wire.Read{Query: query, Consistency: wire.Stale, MinIndex: max(1, resp.Answer.Index), Wait: time.Until(end)}
	}
	return q.errOldReplica(primary)
}
