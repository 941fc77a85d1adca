package command

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/text/escape"
	"concord/internal/version"
)

// historyOff says how to turn the history on.
func (c *call) historyOff() string {
	return "History is off in this datacenter. To record changes from now on, run:\n    " + c.enableHistory()
}

// enableHistory is the command that turns the history on. Without prefixes to exclude, it has the default ones.
func (c *call) enableHistory(excluded ...string) string {
	source := `echo '{"Kind": "history"}'`
	if len(excluded) > 0 && !slices.Equal(excluded, entry.DefaultHistory().ExcludePrefixes) {
		list, _ := json.Marshal(excluded) // strings always have an encoding
		// Some shells' echo interprets backslashes.
		source = "printf %s " + escape.Shell(`{"Kind": "history", "ExcludePrefixes": `+escape.JSON(string(list))+`}`)
	}
	return source + " | " + c.commandLine("config write", "-")
}

func historyStatus(fs *flag.FlagSet) func(*call) error {
	format := formatFlag(fs)
	return func(c *call) error {
		if badFormat(*format) {
			return badUsage(errFormat)
		}
		var s catalog.HistoryStatus
		switch err := c.api.Get(historyPath+"/status", nil, &s); {
		case err != nil:
			return c.historyFailure(err)
		case *format == "json":
			return c.indented(s)
		case !s.Enabled:
			c.ui.Output(c.historyOff())
			return nil
		}
		c.table([][]string{{"History:", "on"},
			{"Keys go back to:", fmt.Sprintf("%s (index %d)", localTime(s.Horizon.Time), s.Horizon.Index)},
			{"MaxAge:", time.Duration(s.MaxAge).String()}, {"MaxBytes:", byteSize(int(s.MaxBytes))},
			{"ExcludePrefixes:", fmt.Sprintf("%q", s.ExcludePrefixes)}})
		rows := [][]string{{"Used", "Budget", "Oldest record", "Kinds"}}
		for _, b := range s.Budgets {
			oldest := "-"
			if !b.Oldest.IsZero() {
				oldest = localTime(b.Oldest)
			}
			rows = append(rows, []string{byteSize(int(b.Bytes)), byteSize(int(b.MaxBytes)), oldest, strings.Join(b.Kinds, ", ")})
		}
		c.ui.Output("")
		c.table(rows)
		return nil
	}
}

func purgeHistory(fs *flag.FlagSet) func(*call) error {
	kind := fs.String("kind", "key", "Kind of the records, as 'PROGRAM history' shows it; by default key.")
	recurse := fs.Bool("recurse", false, "Purge the values of all names that begin with NAME.")
	return func(c *call) (err error) {
		if len(c.args) == 0 || c.args[0] == "" && !*recurse {
			return badUsage("Error! Missing NAME argument")
		}
		if len(c.args) > 1 {
			return badUsage("Too many arguments (expected 1, got %d)", len(c.args))
		}
		name, scope := c.args[0], map[bool]string{true: "prefix", false: "name"}[*recurse]
		if *kind == "key" {
			if name, err = c.recordedKey(name); err != nil {
				return err
			}
		}
		body, err := c.api.Do(http.MethodDelete, historyPath, url.Values{"kind": {*kind}, scope: {name}}, nil)
		if err != nil {
			return c.historyFailure(err)
		}
		var purged catalog.Purged
		if err := json.Unmarshal(body, &purged); err != nil {
			return err
		}
		c.ui.Output(fmt.Sprintf("Purged %s from the history of %q.", counted(purged.Values, "old value"), name))
		if why := entry.PrefixMistake(name); why != "" && purged.Values == 0 {
			c.ui.Warn("Warning: " + why + ". To purge all names with a prefix, pass -recurse.")
		}
		c.warnOfRenamed(*kind, name, *recurse)
		c.warnOfPresentValue(*kind, name, *recurse)
		c.warnOfOtherDatacenters(*kind, name, *recurse)
		c.ui.Warn("The Raft log, snapshots and backups may still have the values. Rotate a secret that has leaked.")
		return nil
	}
}

// warnOfRenamed names the purges that cover what a policy or a role was before it lost a name. The record of that write
// goes by the new name.
func (c *call) warnOfRenamed(kind, name string, recurse bool) {
	if kind != "policy" && kind != "role" {
		return
	}
	matches := func(n string) bool { return n == name || recurse && strings.HasPrefix(n, name) }
	var commands []string
	for from, more := uint64(1), true; more; {
		p, err := c.readHistory(context.Background(), url.Values{"kind": {kind}, "from": {fmt.Sprint(from)},
			"limit": {fmt.Sprint(catalog.MaxHistoryLimit)}})
		if err != nil || p.hidden {
			c.ui.Warn("Warning: If the " + kind + " was renamed, purge its next name too. The search for that has failed: " +
				"it needs acl:read, and a history that is on.")
			break
		}
		for _, r := range p.records {
			var old struct{ Name string }
			if json.Unmarshal(r.Old, &old) == nil && matches(old.Name) && !matches(r.Name) {
				commands = append(commands, c.purgeLine(kind, r.Name, false))
			}
		}
		from, more = p.last+1, p.more
	}
	if slices.Sort(commands); len(commands) > 0 {
		c.ui.Warn("Warning: The " + kind + " was renamed, and the record of that keeps the old value under the new name. " +
			"To purge all old values of that name, run:\n    " + strings.Join(slices.Compact(commands), "\n    "))
	}
}

func (c *call) purgeLine(kind, name string, recurse bool) string {
	verb, args := "history purge -kind="+kind, []string{name}
	if recurse {
		verb += " -recurse"
	}
	if strings.HasPrefix(name, "-") {
		args = []string{"--", name}
	}
	return c.commandLine(verb, args...)
}

// warnOfPresentValue says that a purge leaves what is stored now, which the next change will record.
func (c *call) warnOfPresentValue(kind, name string, recurse bool) {
	what := "Present values stay."
	if kind == "key" {
		var names []string
		err := c.api.Get(kvPath(name), url.Values{"keys": {""}, "separator": {"/"}}, &names)
		switch {
		case notFound(err), err == nil && !recurse && !slices.Contains(names, name):
			return
		case err == nil && recurse:
			what = fmt.Sprintf("Keys with the prefix %q still have a value.", name)
		case err == nil:
			what = fmt.Sprintf("The key %q still has a value.", name)
		}
	}
	c.ui.Warn(fmt.Sprintf("Warning: %s If the secret is still there, replace it and run '%s history purge' again: "+
		"that change records the old value.", what, version.Program()))
}

// replicatedKinds are the kinds of records whose subjects secondary datacenters copy, and record in their own history.
var replicatedKinds = []string{"entry", "policy", "role", "token"}

// warnOfOtherDatacenters prints the commands that purge the copies of a replicated value. It does not run them, because
// the token may be valid only here.
func (c *call) warnOfOtherDatacenters(kind, name string, recurse bool) {
	if !slices.Contains(replicatedKinds, kind) {
		return
	}
	const why = "Warning: Datacenters replicate this kind, and each has its own history."
	var all []string // the agent's own is the first
	if err := c.api.Get("/v1/catalog/datacenters", nil, &all); err != nil || len(all) == 0 {
		c.ui.Warn(why + " If there are others, run this command for each, with -datacenter.")
		return
	}
	var commands string
	for _, dc := range all {
		if there := *c; dc != cmp.Or(c.http.Datacenter, all[0]) {
			there.http.Datacenter = dc
			commands += "\n    " + there.purgeLine(kind, name, recurse)
		}
	}
	if commands != "" {
		c.ui.Warn(why + " Once the others have the new value, run:" + commands)
	}
}
