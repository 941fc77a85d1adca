package command

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"concord/agent/node/archive"
	"concord/agent/node/salvage"
	"concord/catalog"
)

func snapshotSalvage(fs *flag.FlagSet) func(*call) error {
	dir := fs.String("data-dir", "", "Data directory of the stopped server.")
	return func(c *call) error {
		if *dir == "" || len(c.args) != 1 {
			return badUsage("-data-dir and one FILE are required")
		}
		p := c.progress("Salvaging the data")
		defer p.end()
		path := c.args[0]
		saved, report, err := salvage.Read(*dir, filepath.Dir(path), p)
		if err != nil {
			return fmt.Errorf("Error salvaging the data: %w", err)
		}
		defer saved.Close()
		from, to := io.Pipe()
		defer from.Close()
		go func() { to.CloseWithError(saved.Write(to)) }()
		secrets := archive.Secrets{}
		if _, err := writeVerified(path, from, func(r archive.Record) error { secrets.Note(r); return nil }); err != nil {
			return err
		}
		orphans, err := leftOutOf(path)
		if err != nil {
			return fmt.Errorf("Error verifying snapshot: %w", err)
		}
		defer c.tellSecrets(secrets)
		return c.reportSalvage(report, orphans)
	}
}

// leftOutOf tries a restore, and returns the records that it would leave out, such as the services of a lost node.
func leftOutOf(path string) (archive.Faults, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	state, err := archive.Load(f, filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	return state.Missing, state.Close()
}

func (c *call) reportSalvage(r *salvage.Report, orphans archive.Faults) error {
	last := "unknown"
	if r.Index > 0 {
		last = fmt.Sprintf("term %d, index %d", r.Term, r.Index)
	}
	c.ui.Output(fmt.Sprintf("State:       %s\nLog:         %s\nLast entry:  %s", cmp.Or(r.State, "rebuilt from the log"),
		cmp.Or(r.Log, "none"), last))
	if r.IsWhole() && len(orphans) == 0 {
		c.ui.Output("\nSaved all data of this server.")
		return nil
	}
	c.listLosses("Unreadable, and so missing unless the log wrote them again:", r.Unreadable)
	c.listLosses("Possibly wrong, because a write in the log depends on unreadable data:", r.Doubtful)
	for _, kind := range orphans {
		c.ui.Output("\nA restore leaves out " + kind.String())
	}
	if r.LostWrites != nil {
		c.ui.Output(fmt.Sprintf("\nThe newest writes may be missing: %v.", r.LostWrites))
	}
	c.ui.Output("\nSaved a part of the data. The salvage of another server may have the rest.")
	if r.MayGrantAccess() {
		c.ui.Error("\nWARNING: RULES THAT DENY ACCESS MAY BE LOST. Without a deny intention, an ACL policy or the " +
			"deletion of a token, the restored cluster allows what this one denied. Check them before clients connect.")
	}
	return exit(2)
}

func (c *call) listLosses(heading string, all []catalog.Loss) {
	if len(all) > 0 {
		c.ui.Output("\n" + heading)
	}
	for _, loss := range all {
		c.ui.Output("  " + loss.Kind + " " + loss.Which)
	}
}
