package archive

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
	"concord/internal/text/escape"
)

// Copy is the state that a restore has replaced, as the servers keep it.
type Copy struct {
	Index   uint64    // The index of the restore.
	Made    time.Time // When the first server made its copy.
	Expires time.Time // When the first server deletes its copy.
	Bytes   uint64    // The largest size on a server's disk.
	Servers []string  // The names of the servers that have a copy.
}

// Copies are those of all servers.
type Copies struct {
	Copies   []Copy   // The oldest first.
	Failures []string // The servers that have failed or not responded, each with the reason.
}

// Find returns the copy with an index, or nil.
func (all *Copies) Find(index uint64) *Copy {
	if i := slices.IndexFunc(all.Copies, func(c Copy) bool { return c.Index == index }); i >= 0 {
		return &all.Copies[i]
	}
	return nil
}

// ListCopies asks all servers.
func ListCopies(ctx context.Context, c Cluster) (*Copies, error) {
	all, _, err := actOnCopies(ctx, c, &wire.Copies{})
	return all, err
}

// DeleteCopy deletes a copy at all servers, and returns what they had before.
func DeleteCopy(ctx context.Context, c Cluster, index uint64) (*Copies, error) {
	all, _, err := actOnCopies(ctx, c, &wire.Copies{Action: wire.DeleteCopy, Index: index})
	return all, err
}

func actOnCopies(ctx context.Context, c Cluster, p *wire.Copies) (*Copies, []wire.ServerCopies, error) {
	resp := c.Do(ctx, &wire.Request{Procedure: p})
	if resp.Code != wire.OK || resp.Reply == nil {
		return nil, nil, &RequestError{resp}
	}
	all, byIndex := &Copies{Copies: []Copy{}, Failures: []string{}}, map[uint64]Copy{}
	for _, server := range resp.Reply.Copies {
		if server.Error != "" {
			all.Failures = append(all.Failures, escape.Controls(server.Name+": "+server.Error, ""))
		}
		for _, kept := range server.Copies {
			merged, known := byIndex[kept.Index]
			if made := time.Unix(kept.Made, 0).UTC(); !known || made.Before(merged.Made) {
				merged.Index, merged.Made, merged.Expires = kept.Index, made, time.Unix(kept.Expires, 0).UTC()
			}
			merged.Bytes, merged.Servers = max(merged.Bytes, kept.Bytes), append(merged.Servers, server.Name)
			byIndex[kept.Index] = merged
		}
	}
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		all.Copies = append(all.Copies, byIndex[index])
	}
	return all, resp.Reply.Copies, nil
}

// tryCopy returns a Refusal if no server can make a copy.
func tryCopy(ctx context.Context, c Cluster) error {
	all, servers, err := actOnCopies(ctx, c, &wire.Copies{Action: wire.TryCopy})
	if err == nil && len(all.Failures) < len(servers) {
		return nil
	}
	if err == nil {
		err = fmt.Errorf("%s", strings.Join(all.Failures, "; "))
	}
	return Refusal(fmt.Sprintf("Nothing was changed, because no server can keep a copy of the present state (%v). To "+
		"restore without a way back, pass -allow-no-copy to 'concord snapshot restore', or ?allow-no-copy to the API", err))
}

const (
	// A leader has its copy when the restore returns. If it runs an earlier release, a follower needs a moment longer.
	copyPolls = 10
	copyPause = 200 * time.Millisecond
)

// findCopy returns the copy of the restore that has ended in (begun, ended], or nil.
func findCopy(ctx context.Context, c Cluster, begun, ended uint64, polls int) *Copy {
	for {
		if all, err := ListCopies(ctx, c); err == nil {
			if i := slices.IndexFunc(all.Copies, func(c Copy) bool { return begun < c.Index && c.Index <= ended }); i >= 0 {
				return &all.Copies[i]
			}
		}
		if polls--; polls <= 0 || !sleep.For(ctx, copyPause) {
			return nil
		}
	}
}

// SaveCopy is Save for the state that a restore has replaced.
func SaveCopy(ctx context.Context, c Cluster, kept *Copy, dir string) (*Saved, error) {
	s, err := Save(ctx, copyReader{c, kept.Index}, wire.Stale, dir)
	if err == nil {
		s.Meta.ID = archiveID(s.Meta.Term, s.Meta.Index, kept.Made)
	}
	return s, err
}

// copyReader is a cluster whose snapshots are those of a copy.
type copyReader struct {
	Cluster
	index uint64
}

func (r copyReader) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if req.Read == nil {
		return r.Cluster.Do(ctx, req)
	}
	q := req.Read.Query.(*catalog.SnapshotQuery)
	if q.Releases() {
		return &wire.Response{}
	}
	all, servers, err := actOnCopies(ctx, r.Cluster, &wire.Copies{Action: wire.ReadCopy, Index: r.index, Cursor: q.Cursor})
	if err != nil {
		return err.(*RequestError).Response
	}
	if i := slices.IndexFunc(servers, func(s wire.ServerCopies) bool { return s.Page != nil }); i >= 0 {
		return &wire.Response{Answer: &catalog.Answer{Value: servers[i].Page}}
	}
	return &wire.Response{Code: wire.Failed,
		Err: "no server can read the copy: " + cmp.Or(strings.Join(all.Failures, "; "), "none is known")}
}
