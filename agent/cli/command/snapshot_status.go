package command

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/node/archive"
	"concord/catalog/entry"
)

var snapshotStatusVerbs = []verb{
	{name: "snapshot status", usage: "[options]", synopsis: "Shows the last backup, and when the next one is due",
		about: "Shows when a snapshot was last downloaded in full, by any client. Exits with 2 if a scheduled backup is " +
			"overdue. 'snapshot agent' declares its schedule itself. Declare any other schedule with -expect.",
		example: "snapshot status -expect=24h", setup: snapshotStatus},
	{name: "snapshot copies", usage: "[options]", synopsis: "Lists or deletes the states that restores have replaced",
		about: "Each server keeps the state that a restore replaces for 7 days, with all its secrets. 'snapshot undo' " +
			"restores such a copy, and 'snapshot save -copy' downloads it.",
		example: "snapshot copies -delete=1042", setup: snapshotCopies},
}

const backupsPath = "/v1/snapshot/backups"

func snapshotStatus(fs *flag.FlagSet) func(*call) error {
	expect := fs.Duration("expect", 0, "Expect a backup at this interval from now on; 0: expect none.")
	format := formatFlag(fs)
	return func(c *call) error {
		if badFormat(*format) {
			return badUsage(errFormat)
		}
		if c.gave("expect") {
			if err := c.expectBackups(*expect); err != nil {
				return fmt.Errorf("Error setting the schedule: %w", err)
			}
		}
		var b endpoint.Backups
		err := c.api.Get(backupsPath, nil, &b)
		if err != nil {
			return fmt.Errorf("Error reading the last backup: %w", err)
		}
		if *format == "json" {
			err = c.printJSON(b, "  ")
		} else {
			c.showBackups(&b)
		}
		if err == nil && b.Overdue {
			return exit(2)
		}
		return err
	}
}

func (c *call) showBackups(b *endpoint.Backups) {
	rows := [][]string{{"Last backup", "none is recorded"}}
	if !b.Time.IsZero() {
		rows = [][]string{{"Last backup", sinceThen(b.Time)}, {"Index", fmt.Sprint(b.Index)}, {"Through agent", b.Agent}}
	}
	schedule := "none"
	if b.Interval > 0 {
		schedule = fmt.Sprintf("every %v", time.Duration(b.Interval))
	}
	if b.Overdue {
		schedule += ", and OVERDUE"
	}
	c.table(append(rows, []string{"Schedule", schedule}))
}

func (c *call) expectBackups(interval time.Duration) error {
	return c.api.Put(backupsPath, nil, endpoint.BackupNote{Interval: new(entry.Span(interval))})
}

// confirmPatience bounds the delay by which the record of a backup can hold up the end of a command.
const confirmPatience = time.Second

// confirmBackup tells the cluster that a snapshot is verified and on the disk.
func (c *call) confirmBackup(ctx context.Context, index uint64) error {
	_, err := c.api.Until(ctx).Do(http.MethodPut, backupsPath, nil, endpoint.BackupNote{Index: index})
	return err
}

func snapshotCopies(fs *flag.FlagSet) func(*call) error {
	index := fs.Uint64("delete", 0, "Delete the copy with this index at all servers.")
	format := formatFlag(fs)
	return func(c *call) error {
		if badFormat(*format) {
			return badUsage(errFormat)
		}
		if c.gave("delete") {
			return c.deleteCopy(*index)
		}
		var all archive.Copies
		if err := c.api.Get("/v1/snapshot/copies", nil, &all); err != nil {
			return fmt.Errorf("Error listing the copies: %w", err)
		}
		for _, failure := range all.Failures {
			c.ui.Warn("Warning: The list lacks the copies of " + failure)
		}
		if *format == "json" {
			return c.printJSON(all, "  ")
		}
		rows := [][]string{{"Index", "Replaced", "Expires", "MiB", "Servers"}}
		for _, kept := range all.Copies {
			rows = append(rows, []string{fmt.Sprint(kept.Index), kept.Made.Format(time.RFC3339),
				kept.Expires.Format(time.RFC3339), fmt.Sprintf("%.1f", float64(kept.Bytes)/(1<<20)),
				strings.Join(kept.Servers, ",")})
		}
		c.table(rows)
		return nil
	}
}

func copyPath(index uint64) string { return "/v1/snapshot/copy/" + strconv.FormatUint(index, 10) }

func (c *call) deleteCopy(index uint64) error {
	existed, err := c.api.Do(http.MethodDelete, copyPath(index), nil, nil)
	switch {
	case err != nil:
		return fmt.Errorf("Error deleting the copy: %w", err)
	case strings.TrimSpace(string(existed)) != "true":
		return fmt.Errorf("No server has a copy with the index %d", index)
	}
	c.ui.Output(fmt.Sprintf("Deleted the copy %d", index))
	return nil
}
