package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"time"

	"concord/catalog"
	"concord/catalog/entry"
)

const historyStatus = "/v1/history/status"

var historyOffRule = rule{"history-off", Note, "A datacenter records no history of changes.", historyOff, nil,
	`To record changes from now on, write {"Kind": "history"} with 'PROGRAM config write'. The history keeps old and ` +
		"deleted values for 72 hours."}

// historyOff says nothing while a server runs a release without the history, because then the status cannot be read.
func historyOff(c *cluster) (found []string) {
	for _, v := range c.views {
		what := historyOffIn(v.self.Config.Datacenter)
		if v.known[historyStatus] && !v.history.Enabled && !slices.Contains(found, what) {
			found = append(found, what)
		}
	}
	return found
}

func historyOffIn(dc string) string {
	return "The history is off in " + dc + ": a deleted key cannot be brought back, and nothing records who changed what."
}

var historyShortRule = rule{"history-short", Warning,
	"The history's budget for keys is full, and reaches back less than a quarter of MaxAge.", historyShort, nil,
	"Keys cannot be reverted to an earlier moment. If the disks are almost full, free some space. " +
		"Otherwise, in the history config entry, add the prefix of busy keys " +
		`to ExcludePrefixes, beside "vault/", or raise MaxBytes. 'PROGRAM history status' shows the budgets.`}

var historyPatternRule = rule{"history-pattern", Warning,
	"One of the history's ExcludePrefixes looks like a pattern or a list.", historyPatterns, nil,
	"Correct the history config entry with 'PROGRAM config write'. That also purges the old values of those keys."}

func historyPatterns(c *cluster) (found []string) {
	for _, v := range c.views {
		for _, mistake := range entry.ExclusionMistakes(v.history.ExcludePrefixes) {
			if what := "In " + v.self.Config.Datacenter + ", " + mistake; !slices.Contains(found, what) {
				found = append(found, what)
			}
		}
	}
	return found
}

// history is the status of a datacenter's history.
type history struct {
	catalog.HistoryStatus
	short string // how a full budget has cut the history of keys to a fraction of MaxAge; empty: it has not
}

// checkReach reads the latest changes of keys if their budget is full. The status alone does not say up to when they
// have expired: a restore moves the horizon, too, and old deletions outlast other records.
func (h *history) checkReach(ctx context.Context, api API) {
	short := func(since time.Time) bool { return time.Since(since) < time.Duration(h.MaxAge)/4 }
	i := slices.IndexFunc(h.Budgets, func(b catalog.HistoryBudget) bool {
		return slices.Contains(b.Kinds, "key") && b.Bytes >= b.MaxBytes/8*7 // a full one frees a part of itself
	})
	if i < 0 || !short(h.Horizon.Time) {
		return
	}
	complete := h.Horizon.Time
	var records []struct{ Name string }
	if _, header, body, err := api.Read(ctx, "/v1/history", url.Values{"kind": {"key"}}); err == nil &&
		json.Unmarshal(body, &records) == nil {
		complete, _ = time.Parse(time.RFC3339, header.Get("X-Concord-Complete-Time"))
	}
	if !short(complete) {
		return
	}
	changes, most, busiest := map[string]int{}, max(1, len(records)/4), ""
	for _, r := range records {
		if changes[r.Name]++; changes[r.Name] > most {
			most = changes[r.Name]
			busiest = fmt.Sprintf(" The key %.100q has %d of the latest %d changes.", r.Name, most, len(records))
		}
	}
	budget := h.Budgets[i].MaxBytes
	why := fmt.Sprintf("its budget of %d KiB is full.%s", budget>>10, busiest)
	if budget < catalog.LargestBudget(h.MaxBytes) {
		why = fmt.Sprintf("the servers have cut its budget to %d KiB, because their disks are almost full.", budget>>10)
	}
	h.short = fmt.Sprintf("reaches back only %v, although MaxAge is %v: %s",
		max(0, time.Since(complete)).Round(time.Second), time.Duration(h.MaxAge), why)
}

func historyShort(c *cluster) (found []string) {
	told := map[string]bool{}
	for _, v := range c.views {
		if dc := v.self.Config.Datacenter; v.history.short != "" && !told[dc] {
			told[dc], found = true, append(found, "The history of keys in "+dc+" "+v.history.short)
		}
	}
	return found
}
