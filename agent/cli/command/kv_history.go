package command

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"concord/catalog"
)

// keyVersion is a key after one change. Records have the key before the change, so the next one completes it.
type keyVersion struct {
	Index uint64    `json:",omitempty"`
	Time  time.Time `json:",omitzero"`
	// Op is that of the record. A version that no record explains has none.
	Op                              string `json:",omitempty"`
	Cause, Accessor, Agent, Address string `json:",omitempty"`
	Deleted                         bool   `json:",omitempty"`
	Flags                           uint64
	Value                           []byte
	TTL                             catalog.TTL `json:",omitempty"`
	// Omitted says why the value is missing.
	Omitted string `json:",omitempty"`
}

func kvHistory(fs *flag.FlagSet) func(*call) error {
	limit := fs.Int("limit", catalog.DefaultHistoryLimit, "How many of the last changes to show: 100 by default.")
	whole := fs.Bool("values", false, "Show whole values, and no diffs.")
	format := formatFlag(fs)
	return func(c *call) error {
		switch {
		case len(c.args) == 0 || c.args[0] == "":
			return badUsage("Error! Missing KEY argument")
		case len(c.args) > 1:
			return badUsage("Too many arguments (expected 1, got %d)", len(c.args))
		case badFormat(*format):
			return badUsage(errFormat)
		}
		key, err := c.recordedKey(c.args[0])
		if err != nil {
			return err
		}
		p, err := c.readHistory(context.Background(),
			url.Values{"kind": {"key"}, "name": {key}, "limit": {strconv.Itoa(*limit)}})
		if err != nil {
			return c.historyFailure(err)
		}
		var last []json.RawMessage // at the end of the page, so a write since then does not pass for the last record's
		if err := c.api.Get(kvPath(key), url.Values{"at": {fmt.Sprint(p.last)}}, &last); err != nil && !notFound(err) {
			return c.historyFailure(err)
		}
		restores, err := c.readHistory(context.Background(), url.Values{"kind": {"snapshot"}})
		if err != nil {
			return c.historyFailure(err)
		}
		all, err := versionsOf(p.records, restores.records, append(last, nil)[0])
		switch {
		case err != nil:
			return err
		case len(all) == 0:
			c.warnOfGaps(p, moment{})
			return fmt.Errorf("Error! No key exists at %s, and the history has no change of it", line(key))
		case *format == "json":
			err = c.indented(all)
		default:
			c.printVersions(all, *whole)
		}
		if p.more {
			c.ui.Warn("There are earlier versions: raise -limit.")
		} else if all[0].Op != "create" {
			c.warnOfGaps(p, moment{})
		}
		return err
	}
}

// versionsOf takes the records of one key and of restores, and the key's JSON after the last one, if it exists.
func versionsOf(records, restores []catalog.HistoryRecord, last json.RawMessage) (all []keyVersion, err error) {
	for _, r := range records {
		op, old := r.Op, r.OldValue
		if len(r.Keys) > 0 {
			op, old = r.Keys[0].Op, r.Keys[0].OldValue
		}
		if all, err = withValue(all, old, lastBefore(restores, r.Index)); err != nil {
			return nil, err
		}
		all = append(all, versionBy(&r, op == "delete" || op == "delete-tree"))
	}
	return withValue(all, catalog.OldValue{Old: last}, lastBefore(restores, math.MaxUint64))
}

// versionBy is the version that a record has made, as yet without its value.
func versionBy(r *catalog.HistoryRecord, deleted bool) keyVersion {
	v := keyVersion{Index: r.Index, Time: r.Time, Op: r.Op, Cause: r.Cause, Accessor: r.Accessor, Agent: r.Agent,
		Address: r.Address, Deleted: deleted}
	if !deleted {
		v.Omitted = "not recorded"
	}
	return v
}

// lastBefore is the last record before an index, or an empty one.
func lastBefore(records []catalog.HistoryRecord, index uint64) *catalog.HistoryRecord {
	for _, r := range slices.Backward(records) {
		if r.Index < index {
			return &r
		}
	}
	return &catalog.HistoryRecord{}
}

// withValue completes the last version. A value of another write is a version of its own, which the last restore may
// explain.
func withValue(all []keyVersion, old catalog.OldValue, restore *catalog.HistoryRecord) ([]keyVersion, error) {
	var e catalog.DirEntry
	before := keyVersion{Deleted: true}
	if len(all) > 0 {
		before = all[len(all)-1]
	}
	if old.Old == nil && old.Omitted == "" {
		if !before.Deleted && restore.Index > before.Index {
			all = append(all, versionBy(restore, true))
		}
		return all, nil
	} else if old.Old != nil {
		if err := json.Unmarshal(old.Old, &e); err != nil {
			return nil, err
		}
	}
	switch {
	case !before.Deleted && (old.Old == nil || before.Index == e.ModifyIndex):
	case restore.Index > max(before.Index, e.ModifyIndex):
		all = append(all, versionBy(restore, false))
	case old.Old != nil && e.ModifyIndex < before.Index: // the caller may not read the record of the restore
		all = append(all, keyVersion{Op: "restore"})
	default:
		all = append(all, keyVersion{Index: e.ModifyIndex, Time: e.ModifyTime})
	}
	v := &all[len(all)-1]
	v.Flags, v.Value, v.TTL, v.Omitted = e.Flags, e.Value, e.TTL, old.Omitted
	return all, nil
}

func (c *call) printVersions(all []keyVersion, whole bool) {
	var by authors
	before := &keyVersion{Deleted: true}
	for i := range all {
		v := &all[i]
		var head []string
		if !v.Time.IsZero() {
			head = append(head, localTime(v.Time))
		}
		if v.Index != 0 {
			head = append(head, fmt.Sprint("index ", v.Index))
		}
		op := cmp.Or(map[string]string{"": "(no record of this write)", "restore": "restore of a snapshot"}[v.Op], v.Op)
		head = append(head, changeOf(&catalog.HistoryRecord{Op: op, Cause: v.Cause}, "key"))
		if v.Flags != 0 {
			head = append(head, fmt.Sprint("flags ", v.Flags))
		}
		if v.TTL != 0 {
			head = append(head, fmt.Sprint("TTL ", time.Duration(v.TTL)))
		}
		if author := by.author(c.api, v.Accessor, v.Agent, v.Address); author != "" {
			head = append(head, author)
		}
		c.ui.Output(line(strings.Join(head, "  ")))
		c.printLines("    ", v.lines(before, whole))
		before = v
	}
}

func (v *keyVersion) isText() bool {
	return !v.Deleted && v.Omitted == "" && isText(v.Value)
}

// lines show the value, or how it differs from the one before.
func (v *keyVersion) lines(before *keyVersion, whole bool) []string {
	switch {
	case v.Deleted:
		return []string{"(deleted)"}
	case v.Omitted != "":
		return []string{"(value omitted: " + v.Omitted + ")"}
	case len(v.Value) == 0:
		return []string{"(empty)"}
	case !v.isText():
		return []string{fmt.Sprintf("(%s of binary data: see -format=json)", byteSize(len(v.Value)))}
	}
	lines := strings.Split(strings.TrimSuffix(string(v.Value), "\n"), "\n")
	switch {
	case whole || len(lines) == 1 || !before.isText():
		return lines
	case bytes.Equal(v.Value, before.Value):
		return []string{"(the same value)"}
	}
	return diffLines(string(before.Value), string(v.Value))
}
