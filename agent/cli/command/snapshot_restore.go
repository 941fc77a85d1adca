package command

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/api/survey"
	"concord/agent/node/archive"
	"concord/agent/wire"
)

var restoreVerbs = []verb{
	{name: "snapshot restore", usage: "[options] FILE", synopsis: "Restores a snapshot of the servers' state",
		about: "Atomically replaces the state of the servers with that in FILE, and prints how to undo that. The snapshot " +
			"of another cluster replaces data only with -overwrite. Revoked tokens stay revoked, and your own token stays " +
			"valid. FILE can also be a Consul snapshot: the command then lists what Concord cannot restore or use.",
		example: "snapshot restore -dry-run backup.snap", setup: snapshotRestore},
	{name: "snapshot undo", usage: "[options] INDEX", synopsis: "Takes back a restore",
		about: "Restores the state that the restore at INDEX has replaced. All writes since that restore are lost. This " +
			"is a restore too, so it can be undone in turn. 'PROGRAM snapshot copies' lists the indexes.",
		example: "snapshot undo 1042", setup: snapshotUndo},
}

// restoreFlags are those of both verbs.
type restoreFlags struct {
	dryRun, revive, noCopy bool
	format                 *string
}

func newRestoreFlags(fs *flag.FlagSet) *restoreFlags {
	r := &restoreFlags{}
	fs.BoolVar(&r.dryRun, "dry-run", false, "Change nothing, and say whose snapshot it is, how old, and what would be "+
		"added, changed and deleted. Exit with 2 if the restore would be refused.")
	fs.BoolVar(&r.revive, "revive-tokens", false, "Make the tokens valid again that were deleted since the snapshot.")
	fs.BoolVar(&r.noCopy, "allow-no-copy", false, "Go on even if no server can keep a copy of the replaced state.")
	r.format = formatFlag(fs)
	return r
}

func (r *restoreFlags) query(c *call) (url.Values, error) {
	if badFormat(*r.format) {
		return nil, badUsage(errFormat)
	}
	query := url.Values{}
	for name, given := range map[string]bool{"revive-tokens": r.revive, "allow-no-copy": r.noCopy} {
		if given {
			query.Set(name, "")
		}
	}
	return query, c.needs("format", "dry-run")
}

func snapshotRestore(fs *flag.FlagSet) func(*call) error {
	strict := fs.Bool("strict", false,
		"Change nothing, and exit with 2, if a record or a field would be left out, or a record would not work.")
	overwrite := fs.String("overwrite", "", "ID of the cluster whose data may be replaced by the snapshot of another "+
		"cluster. The restore is refused at any other cluster.")
	r := newRestoreFlags(fs)
	return func(c *call) error {
		query, err := r.query(c)
		if err != nil {
			return err
		}
		if *overwrite != "" {
			query.Set("overwrite", *overwrite)
		}
		f, err := c.openSnapshot()
		if err != nil {
			return err
		}
		defer f.Close()
		if *strict {
			if err := c.checkStrictly(f); err != nil {
				return err
			}
		}
		if r.dryRun {
			return c.previewRestore("/v1/snapshot/dry-run", query, f, *r.format)
		}
		return c.restore("/v1/snapshot", query, f)
	}
}

func (c *call) checkStrictly(f *os.File) error {
	found, err := surveyFile(f)
	if err != nil {
		return fmt.Errorf("Error reading snapshot: %w", err)
	}
	if len(found.Missing)+len(found.Trimmed)+len(found.Unusable) > 0 {
		c.ui.Error("Nothing was changed, because of -strict. A restore would report:\n" + found.String())
		return exit(2)
	}
	return nil
}

func snapshotUndo(fs *flag.FlagSet) func(*call) error {
	r := newRestoreFlags(fs)
	return func(c *call) error {
		query, err := r.query(c)
		if err != nil {
			return err
		}
		if len(c.args) != 1 {
			return missing("Name the INDEX of one restore. '" + c.commandLine("snapshot copies") + "' lists them.")
		}
		if _, err := strconv.ParseUint(c.args[0], 10, 64); err != nil {
			return badUsage("INDEX must be a number, and not %q", c.args[0])
		}
		if r.dryRun {
			query.Set("dry-run", "")
			return c.previewRestore("/v1/snapshot/undo/"+c.args[0], query, http.NoBody, *r.format)
		}
		return c.restore("/v1/snapshot/undo/"+c.args[0], query, http.NoBody)
	}
}

// maxReport bounds the response to a restore.
const maxReport = 64 << 20

func (c *call) upload(doing, path string, query url.Values, from io.Reader) ([]byte, http.Header, error) {
	p := c.progress(doing)
	defer p.end()
	if from != http.NoBody {
		from = io.TeeReader(from, p)
	}
	answer, header, err := c.api.Upload(path, query, from)
	if err != nil {
		return nil, nil, err
	}
	defer answer.Close()
	text, _ := io.ReadAll(io.LimitReader(answer, maxReport)) // the status has said that it succeeded
	return text, header, nil
}

// restore succeeds if the state was replaced, even without some records: scripts must not take it for the old one.
func (c *call) restore(path string, query url.Values, from io.Reader) error {
	reportHistory := c.watchHistory() // a new cluster takes the snapshot's setting
	text, header, err := c.upload("Restoring the snapshot", path, query, from)
	if err != nil {
		return fmt.Errorf("Error restoring snapshot: %w", err)
	}
	defer reportHistory()
	report := strings.TrimSpace(string(text))
	if survey.HasExceptions(report) {
		c.ui.Output("Restored snapshot, with exceptions")
	} else {
		c.ui.Output("Restored snapshot")
	}
	if report != "" {
		c.ui.Warn(report)
	}
	if index := header.Get(endpoint.UndoHeader); index != "" {
		c.ui.Warn(fmt.Sprintf("The servers keep the replaced state for %d days. To go back to it, run:\n    %s",
			wire.CopyRetention/(24*time.Hour), c.commandLine("snapshot undo", index)))
	} else {
		c.ui.Warn("Warning: No server has reported a copy of the replaced state, so this restore may be final.")
	}
	return nil
}

func (c *call) previewRestore(path string, query url.Values, from io.Reader, format string) error {
	text, _, err := c.upload("Comparing the snapshot", path, query, from)
	var p endpoint.RestorePreview
	if err == nil {
		err = json.Unmarshal(text, &p)
	}
	if err != nil {
		return fmt.Errorf("Error in the dry run, which has changed nothing: %w", err)
	}
	if format == "json" {
		err = c.printJSON(p, "  ")
	} else {
		c.showPreview(&p)
	}
	if err == nil && p.Refusal != "" {
		c.ui.Error("The restore would be refused. " + p.Refusal)
		return exit(2)
	}
	return err
}

func (c *call) showPreview(p *endpoint.RestorePreview) {
	from, whose, saved := p.Snapshot, "another cluster", "unknown"
	switch {
	case p.Own:
		whose = "this cluster's own"
	case from.Cluster == "":
		from.Cluster, whose = "none", "Consul's snapshots have no cluster ID"
	}
	if !from.Saved.IsZero() {
		saved = sinceThen(from.Saved)
	}
	c.table([][]string{{"Snapshot of cluster", from.Cluster + " (" + whose + ")"}, {"Datacenter", from.Datacenter},
		{"Servers", strings.Join(from.Servers, ", ")}, {"Saved", saved}, {"Index", fmt.Sprint(from.Index)},
		{"Replaces cluster", p.Cluster}})
	if len(p.Changes) == 0 {
		c.ui.Output("\nNo record would change.")
	}
	for _, kind := range p.Changes {
		c.ui.Output(fmt.Sprintf("\n%s: %d added, %d changed, %d deleted", line(kind.Kind), kind.Added.Count,
			kind.Changed.Count, kind.Deleted.Count))
		for i, names := range []archive.Names{kind.Added, kind.Changed, kind.Deleted} {
			sign := "+~-"[i]
			for _, name := range names.First {
				c.ui.Output(fmt.Sprintf("  %c %s", sign, line(name)))
			}
			if more := names.Count - len(names.First); more > 0 {
				c.ui.Output(fmt.Sprintf("  %c and %d more", sign, more))
			}
		}
	}
	if p.Report != "" {
		c.ui.Output("\n" + p.Report)
	}
	c.ui.Output("\nThis was a dry run: nothing was changed.")
}

// sinceThen shows a time with its age.
func sinceThen(t time.Time) string {
	age := max(0, time.Since(t)).Round(time.Second)
	if day := 24 * time.Hour; age >= 3*day {
		return fmt.Sprintf("%s (%d days ago)", t.UTC().Format(time.RFC3339), age/day)
	}
	return fmt.Sprintf("%s (%v ago)", t.UTC().Format(time.RFC3339), age)
}
