package command

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"concord/internal/text/escape"

	"concord/agent/cli/client"
	"concord/catalog"
	"concord/internal/version"
)

// revertRequest is the body of /v1/history/revert.
type revertRequest struct {
	Prefix *string `json:",omitempty"`
	Key    string  `json:",omitempty"`
	At     string  `json:",omitempty"`
	Undo   uint64  `json:",omitempty"`
	DryRun bool    `json:",omitempty"`
	Force  bool    `json:",omitempty"`

	UnchangedSince uint64 `json:",omitempty"`
}

func kvRevert(fs *flag.FlagSet) func(*call) error {
	var to moment
	var in revertRequest
	fs.Var(&to, "to", "Return to this moment, and delete the keys that were created since: "+momentForms)
	fs.Uint64Var(&in.Undo, "undo", 0, "Take back only the write with this index. Keys that have changed again stay.")
	fs.BoolVar(&in.DryRun, "dry-run", false, "List what would change, and change nothing.")
	fs.Uint64Var(&in.UnchangedSince, "unchanged-since", 0,
		"Revert nothing if one of the keys has changed after this index, which -dry-run prints.")
	fs.BoolVar(&in.Force, "force", false,
		"Revert even if that deletes or overwrites more than the history can bring back.")
	exact := fs.Bool("exact", false, "Revert exactly one key, and not all keys that begin with PREFIX.")
	format := formatFlag(fs)
	return func(c *call) error {
		switch {
		case len(c.args) == 0 || c.args[0] == "" && *exact:
			return badUsage(`Error! Missing PREFIX argument. "" reverts all keys`)
		case len(c.args) > 1:
			return badUsage("Too many arguments (expected 1, got %d). Put options before the prefix", len(c.args))
		case to.given == (in.Undo != 0):
			return badUsage("Specify either -to, a moment to return to, or -undo, the index of one write")
		case badFormat(*format):
			return badUsage(errFormat)
		case !utf8.ValidString(c.args[0]): // JSON would name another one
			return badUsage("The prefix is not UTF-8: revert a shorter one")
		}
		name, err := c.recordedKey(c.args[0])
		if err != nil {
			return err
		}
		if in.At, in.Prefix = to.String(), &name; *exact {
			in.Key, in.Prefix = name, nil
		}
		body, err := c.api.Do(http.MethodPut, historyPath+"/revert", nil, in)
		if err != nil {
			return c.historyFailure(err)
		}
		var out reverted
		if err := json.Unmarshal(body, &out); err != nil {
			return err
		}
		if *format == "json" {
			return c.indented(out)
		}
		target := "to " + to.shown()
		if !to.given {
			target = fmt.Sprint("to before the write at index ", in.Undo)
		}
		c.printRevert(&out, &in, name, target)
		return nil
	}
}

type reverted struct {
	Index uint64 `json:",omitempty"`
	catalog.Reverted
}

func (c *call) printRevert(r *reverted, in *revertRequest, name, target string) {
	changed := r.Created + r.Updated + r.Deleted
	for _, k := range r.Keys {
		if in.DryRun || k.Op == "skip" || k.Op == "purged" {
			c.ui.Output(fmt.Sprintf("%-6s  %s", line(k.Op), line(k.Key)))
		}
	}
	if unlisted := changed + r.Skipped + r.Purged - uint64(len(r.Keys)); in.DryRun && unlisted > 0 {
		c.ui.Output(fmt.Sprintf("... and %d more", unlisted))
	}
	verdict := "Success! Reverted"
	if in.DryRun {
		verdict = "Dry run: would revert"
	} else if changed == 0 {
		verdict = "Nothing changed in reverting"
	}
	c.ui.Output(fmt.Sprintf("%s %q %s: %d created, %d updated, %d deleted.", verdict, name, target, r.Created, r.Updated,
		r.Deleted))
	if r.Skipped > r.Ended {
		c.ui.Output(fmt.Sprintf("Skipped %s that changed again since. Within the retention, -to=%d reverts all later "+
			"changes, too.", counted(r.Skipped-r.Ended, "key"), r.At))
	}
	if r.Ended > 0 {
		c.ui.Output(fmt.Sprintf("Skipped %s that the end of a session has deleted. To bring such a key back for good, "+
			"revert it alone with -exact.", counted(r.Ended, "key")))
	}
	if r.Purged > 0 {
		c.ui.Warn(fmt.Sprintf("Left out %s: the old values were purged from the history, or too large for it.",
			counted(r.Purged, "key")))
	}
	for _, prefix := range r.Excluded {
		c.ui.Warn(fmt.Sprintf("Keys with the prefix %q stay as they are: the history does not record them.", prefix))
	}
	switch {
	case changed == 0:
	case !in.DryRun && r.Irreversible:
		c.ui.Warn("This cannot be undone: the history had no room for it.")
	case !in.DryRun:
		c.ui.Output(c.undoAdvice(r.Index, name, in.Prefix == nil))
	case r.Seen != 0:
		// A moment such as 10m would move on.
		args := []string{fmt.Sprint("-to=", r.At), fmt.Sprint("-unchanged-since=", r.Seen)}
		if in.Undo != 0 {
			args[0] = fmt.Sprint("-undo=", in.Undo)
		}
		if r.Irreversible {
			c.ui.Warn("This revert cannot be undone: the history has no room for it. Save a snapshot first.")
		}
		if r.NeedsForce() {
			args = append(args, "-force")
		}
		c.ui.Output("To do exactly this, run:\n    " + c.revertLine(name, in.Prefix == nil, args...))
	}
}

// undoAdvice is the command that undoes a write, or why there is none. A dry run tells which.
func (c *call) undoAdvice(index uint64, name string, exact bool) string {
	in := revertRequest{Prefix: &name, Undo: index, DryRun: true}
	if exact {
		in.Key, in.Prefix = name, nil
	}
	var plan reverted
	var refusal *client.StatusError
	body, err := c.api.Do(http.MethodPut, historyPath+"/revert", nil, in)
	switch {
	case errors.As(err, &refusal) && refusal.Code == http.StatusGone:
		return "This cannot be undone. " + line(strings.TrimSpace(refusal.Body))
	case errors.As(err, &refusal) && refusal.Code == http.StatusForbidden:
		return fmt.Sprintf("The undo needs a token that may write all keys with the prefix %q. %s", name,
			c.undoLine(index, name, exact))
	case err == nil && json.Unmarshal(body, &plan) == nil && plan.NeedsForce():
		return "The undo is too large to be undone itself. " + c.undoLine(index, name, exact, "-force")
	}
	return c.undoLine(index, name, exact)
}

func (c *call) undoLine(index uint64, name string, exact bool, args ...string) string {
	return "To undo this, run:\n    " + c.revertLine(name, exact, append(args, fmt.Sprint("-undo=", index))...)
}

func (c *call) revertLine(name string, exact bool, args ...string) string {
	if exact {
		args = append(args, "-exact")
	}
	if strings.HasPrefix(name, "-") {
		args = append(args, "--")
	}
	return c.commandLine("kv revert", append(args, name)...)
}

// commandLine is a verb for a shell that reaches the same agent and datacenter as this one. It never has the token.
func (c *call) commandLine(verb string, args ...string) string {
	words, o := []string{version.Program(), verb}, c.http
	for _, f := range [][2]string{{"http-addr", o.Addr}, {"datacenter", o.Datacenter}, {"token-file", o.TokenFile},
		{"ca-file", o.CAFile}, {"ca-path", o.CAPath}, {"client-cert", o.ClientCert}, {"client-key", o.ClientKey},
		{"tls-server-name", o.ServerName}} {
		if f[1] != "" {
			words = append(words, "-"+f[0]+"="+escape.Shell(f[1]))
		}
	}
	for _, arg := range args {
		words = append(words, escape.Shell(arg))
	}
	return strings.Join(words, " ")
}

// countPatience bounds how long a deletion waits for what only its report needs.
const countPatience = 3 * time.Second

// deleteTree deletes all keys with a prefix. Its report goes to the error output, because scripts compare the other
// one with Consul's.
func (c *call) deleteTree(prefix string) error {
	unrecorded := c.reportWithoutHistory(prefix)
	h, err := c.api.Delete(kvPath(prefix), url.Values{"recurse": {""}})
	if err != nil {
		return fmt.Errorf("Error deleting key %s: %w", prefix, err)
	}
	c.ui.Output("Success! Deleted keys with prefix: " + line(prefix))
	if h.Get("X-Concord-Deleted") == "" {
		if unrecorded != "" {
			c.ui.Warn(unrecorded)
		}
		return nil
	}
	deleted, recorded := headerNumber(h, "X-Concord-Deleted"), headerNumber(h, "X-Concord-Recorded")
	report := "Deleted " + counted(deleted, "key") + "."
	switch {
	case recorded == 0 && deleted > 0:
		report += " The history cannot bring them back: it excludes them, or they are too large for it."
	case recorded < deleted:
		report += fmt.Sprintf(" The history cannot bring back %d of them, which it excludes.", deleted-recorded)
	}
	// A revert's prefix must be UTF-8. A shorter one selects the same keys of this write, if the token may write
	// all of it.
	switch index, named := headerNumber(h, "X-Concord-Index"), textPrefix(prefix); {
	case recorded == 0:
	case named == prefix:
		report += " " + c.undoLine(index, prefix, false)
	default:
		report += " " + c.undoAdvice(index, named, false)
	}
	c.ui.Warn(report)
	return nil
}

// textPrefix is the longest prefix of a name that is UTF-8.
func textPrefix(name string) string {
	for !utf8.ValidString(name) {
		name = name[:len(name)-1]
	}
	return name
}

// reportWithoutHistory is the report of a deletion that is about to be made, if the history is off. The servers count
// the keys only while it is on.
func (c *call) reportWithoutHistory(prefix string) string {
	ctx, cancel := context.WithTimeout(context.Background(), countPatience)
	defer cancel()
	_, err := c.readHistory(ctx, url.Values{"kind": {"history"}, "from": {time.Now().UTC().Format(time.RFC3339)}})
	if !isStatus(err, http.StatusGone) {
		return ""
	}
	report := "This cannot be undone. " + c.historyOff()
	if n, err := c.countKeys(ctx, prefix); err == nil && n == 0 {
		return "Deleted 0 keys."
	} else if err == nil {
		return "Deleted " + counted(n, "key") + ". " + report
	}
	return report
}

func (c *call) countKeys(ctx context.Context, prefix string) (uint64, error) {
	status, h, body, err := c.api.Read(ctx, kvPath(prefix), url.Values{"keys": {""}})
	switch {
	case err != nil:
		return 0, err
	case h.Get("X-Consul-Results-Filtered-By-ACLs") == "true", status != http.StatusOK && status != http.StatusNotFound:
		return 0, errors.New("the keys cannot be listed: status " + strconv.Itoa(status))
	case status == http.StatusNotFound:
		return 0, nil
	}
	var names []string
	err = json.Unmarshal(body, &names)
	return uint64(len(names)), err
}
