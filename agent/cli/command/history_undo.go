package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"concord/agent/cli/client"
	"concord/agent/internal/logging"
	"concord/catalog"
	"concord/catalog/entry"
)

// indexArgument is the one argument of a verb about a record.
func (c *call) indexArgument() (uint64, error) {
	if len(c.args) == 0 {
		return 0, missing("Error! Missing INDEX argument")
	}
	if len(c.args) > 1 {
		return 0, badUsage("Too many arguments (expected 1, got %d). Put options before the index", len(c.args))
	}
	index, err := strconv.ParseUint(c.args[0], 10, 64)
	if err != nil || index == 0 {
		return 0, badUsage("Invalid INDEX %q: take the number from '%s'", c.args[0], c.commandLine("history"))
	}
	return index, nil
}

// recordsAt reads the records of one write, or only that of one subject.
func (c *call) recordsAt(index uint64, name string) (*historyPage, error) {
	at := strconv.FormatUint(index, 10)
	query := url.Values{"from": {at}, "to": {at}, "diff": {"true"}, "authors": {"true"}}
	if name != "" {
		query.Set("name", name)
	}
	return c.readHistory(context.Background(), query)
}

func showHistory(fs *flag.FlagSet) func(*call) error {
	name := fs.String("name", "", "Only the subject with this name, such as one key of a deleted tree.")
	definition := fs.Bool("definition", false,
		"Print only the deregistered services, as a file for 'PROGRAM services register'.")
	format := formatFlag(fs)
	return func(c *call) error {
		index, err := c.indexArgument()
		if err != nil {
			return err
		}
		if badFormat(*format) {
			return badUsage(errFormat)
		}
		p, err := c.recordsAt(index, *name)
		switch {
		case err != nil:
			return c.historyFailure(err)
		case len(p.records) == 0:
			c.warnOfGaps(p, moment{catalog.Moment{Index: index}, true})
			return fmt.Errorf("Error! No recorded change matches at index %d. Take the index from '%s'", index,
				c.commandLine("history"))
		case *definition:
			c.warnOfExternalNodes(deregistered(p.records))
			return c.printDefinitions(p.records)
		case *format == "json":
			return c.indented(p.records)
		}
		var by authors
		by.learn(p.records)
		for i := range p.records {
			c.printRecord(&p.records[i], &by, *name)
		}
		c.printWayBack(p.records)
		return nil
	}
}

func (c *call) printRecord(r *catalog.HistoryRecord, by *authors, name string) {
	noun := "key"
	if name != "" {
		noun = "matching key"
	}
	c.ui.Output(line(fmt.Sprintf("%s  index %d  %s %s  %s", localTime(r.Time), r.Index, r.Kind, subjectOf(r),
		changeOf(r, noun))))
	if author := by.author(c.api, r.Accessor, r.Agent, r.Address); author != "" {
		c.ui.Output(line(byline(author)))
	}
	if text := summary(r); text != "" {
		c.ui.Output(line(text))
	}
	c.ui.Output("")
	switch change := changeIn(r); {
	case len(r.Keys) > 0 && name == "":
		for _, k := range r.Keys {
			c.ui.Output(fmt.Sprintf("%-6s  %s", line(k.Op), line(k.Name)))
		}
		if more := r.Count - uint64(len(r.Keys)); more > 0 {
			c.ui.Output(fmt.Sprintf("... and %d more", more))
		}
		c.ui.Output("Add -name=KEY for the diff of one key.\n")
	case r.Registration != nil: // printWayBack has the same facts in a more useful form.
	case change.Old != nil || change.Omitted != "" || change.op == "create":
		c.printLines("", append(change.lines(), ""))
	}
}

// byline names an author, who may have no token, and no address either.
func byline(author string) string {
	if strings.HasPrefix(author, "from ") {
		return "By a client " + author
	}
	return "By " + strings.TrimPrefix(author, "at ")
}

// printWayBack says how to take back the records of one write.
func (c *call) printWayBack(records []catalog.HistoryRecord) {
	offered := map[string]bool{} // a transaction may write a key twice
	for i := range records {
		r := &records[i]
		switch {
		case r.Omitted != "" || r.Op == "many":
		case r.Kind == "key" && r.Op != "lock" && r.Op != "unlock":
			if text := c.undoLine(r.Index, r.Name, len(r.Keys) == 0); !offered[text] {
				offered[text] = true
				c.ui.Output(text)
			}
		case r.Kind == "node" && r.Registration != nil:
			c.ui.Output(line(fmt.Sprintf("If the node %s has no agent, send this to PUT /v1/catalog/register:", r.Name)))
			c.outputJSON(jsonText(r.Registration.Definition, "  "))
			c.warnOfMissingChecks(r)
		case r.Kind == "service" && r.Op == "delete" && r.Registration == nil:
			c.ui.Output("The record has neither its definition nor its checks. Register it from its own file.")
		case r.Kind == "snapshot":
			c.ui.Output("While the servers have the replaced state, this undoes the restore:\n    " +
				c.commandLine("snapshot undo", fmt.Sprint(r.Index)))
		case r.Cause == "replication":
			c.ui.Output("This is a replica. Undo the change in the primary datacenter, by the index that it has there.")
		case len(records) == 1 && slices.Contains([]string{"entry", "policy", "role"}, r.Kind) &&
			!strings.HasPrefix(r.Name, entry.KindHistory+"/"):
			c.offerUndo(r.Index)
		}
	}
	if services := deregistered(records); len(services) > 0 {
		c.printRegistrations(services)
	}
}

// offerUndo prints the command that undoes a change, or why that is refused for good. A token that may not undo it
// gets the command, to pass it on. So does a stale read, which must not wait for a leader.
func (c *call) offerUndo(index uint64) {
	if !c.http.Stale {
		var refusal *client.StatusError
		if _, err := c.undo(index, true); errors.As(err, &refusal) &&
			(refusal.Code == http.StatusGone || refusal.Code == http.StatusBadRequest) {
			c.ui.Output("An undo would be refused: " + line(logging.OneLine(refusal.Body)))
			return
		}
	}
	c.ui.Output("To undo this, run:\n    " + c.commandLine("history undo", fmt.Sprint(index)))
}

// deregistered are the records that have the definition of a service.
func deregistered(records []catalog.HistoryRecord) []catalog.HistoryRecord {
	return slices.DeleteFunc(slices.Clone(records), func(r catalog.HistoryRecord) bool {
		return r.Kind != "service" || r.Registration == nil
	})
}

// printDefinitions prints a file for the verb services register.
func (c *call) printDefinitions(records []catalog.HistoryRecord) error {
	var definitions []json.RawMessage
	services := deregistered(records)
	for _, r := range services {
		definitions = append(definitions, r.Registration.Definition)
	}
	switch len(definitions) {
	case 0:
		return errors.New("Error! This change has no definition: it deregistered no service, or its old value was " +
			"purged. Run the command without -definition")
	case 1:
		c.outputJSON(jsonText(map[string]any{"Service": definitions[0]}, "  "))
	default:
		c.outputJSON(jsonText(map[string]any{"Services": definitions}, "  "))
	}
	for i := range services {
		c.warnOfMissingChecks(&services[i])
	}
	return nil
}

func (c *call) warnOfMissingChecks(r *catalog.HistoryRecord) {
	name, missing := line(cmp.Or(r.ID, r.Name)), r.Registration.MissingChecks
	if r.Registration.ChecksUnknown {
		c.ui.Warn("WARNING: The record does not say which checks " + name + " had. Add them, or it always counts as healthy.")
	}
	if len(missing) == 0 {
		return
	}
	c.ui.Warn(fmt.Sprintf("WARNING: The definition of %s LACKS %s that only its agent knew.\n"+
		"Add what is missing under \"Checks\", or nothing notices when it fails:", name,
		counted(uint64(len(missing)), "check")))
	for _, m := range missing {
		text := fmt.Sprintf("  - %q, ID %s", m.Name, m.CheckID)
		for _, p := range [][2]string{{"type", m.Type}, {"interval", m.Interval}, {"timeout", m.Timeout}} {
			if p[1] != "" {
				text += ", " + p[0] + " " + p[1]
			}
		}
		c.ui.Warn(line(text))
	}
}

// undone is the response of /v1/history/undo.
type undone struct {
	Index uint64 `json:",omitempty"`
	catalog.Undone
}

func undoHistory(fs *flag.FlagSet) func(*call) error {
	dryRun := fs.Bool("dry-run", false, "Show what would change, and change nothing.")
	format := formatFlag(fs)
	return func(c *call) error {
		index, err := c.indexArgument()
		if err != nil {
			return err
		}
		if badFormat(*format) {
			return badUsage(errFormat)
		}
		// Only a dry run has the diff. It stays true, because the undo is refused if the subject changes meanwhile.
		out, err := c.undo(index, true)
		if err == nil && !*dryRun {
			plan := out
			out, err = c.undo(index, false)
			out.Old, out.New = plan.Old, plan.New
		}
		switch {
		case err != nil:
			return c.undoRefused(index, err, *dryRun, *format)
		case *format == "json":
			return c.indented(out)
		}
		c.printUndone(&out, index)
		return nil
	}
}

func (c *call) undo(index uint64, dryRun bool) (out undone, err error) {
	body, err := c.api.Do(http.MethodPut, historyPath+"/undo", nil, map[string]any{"Index": index, "DryRun": dryRun})
	if err == nil {
		err = json.Unmarshal(body, &out)
	}
	return out, err
}

// undoRefused reverts keys, which have a route of their own. It explains any other refusal, with the way back.
func (c *call) undoRefused(index uint64, err error, dryRun bool, format string) error {
	var refusal *client.StatusError
	if !errors.As(err, &refusal) || refusal.Code >= http.StatusInternalServerError || refusal.Code == http.StatusGone {
		return c.historyFailure(err)
	}
	var records []catalog.HistoryRecord
	if p, err := c.recordsAt(index, ""); err == nil {
		records = p.records
	}
	if in, ok := revertOf(records); ok && refusal.Code == http.StatusBadRequest {
		in.DryRun = dryRun
		return c.undoKeys(in, format)
	}
	c.ui.Error("Error! " + line(logging.OneLine(refusal.Body)))
	if format != "json" && refusal.Code == http.StatusBadRequest {
		c.printWayBack(slices.DeleteFunc(records, func(r catalog.HistoryRecord) bool {
			return r.Kind != "key" && r.Kind != "service" && r.Kind != "node" && r.Kind != "snapshot"
		}))
	}
	return exit(1)
}

func (c *call) printUndone(u *undone, index uint64) {
	if u.Old != nil || u.New != nil { // A token may write what it may not read.
		c.printLines("", append(diffLines(subjectText(u.Kind, u.Old), subjectText(u.Kind, u.New)), ""))
	}
	what := strings.TrimSpace("the " + strings.Replace(u.Kind, "entry", "config entry", 1) + " " + line(u.Name))
	verbs := map[string][2]string{"create": {"bring back", "Brought back"}, "update": {"revert", "Reverted"},
		"delete": {"delete", "Deleted"}}[u.Op]
	if u.Op == "create" && u.ID != "" {
		what += " with its ID, by which tokens know it"
	}
	if u.Index == 0 {
		c.ui.Output(fmt.Sprintf("Dry run: would %s %s.", verbs[0], what))
	} else {
		c.ui.Output(fmt.Sprintf("Success! %s %s.", verbs[1], what))
	}
	c.warnOfUnlinked(u)
	if u.Index == 0 {
		c.ui.Output("To do exactly this, run:\n    " + c.commandLine("history undo", fmt.Sprint(index)))
	} else {
		c.ui.Output("To undo this, run:\n    " + c.commandLine("history undo", fmt.Sprint(u.Index)))
	}
}

// warnOfUnlinked names those who do not get a policy or a role back, with the commands that give it to them.
func (c *call) warnOfUnlinked(u *undone) {
	if u.UnlinkedCount == 0 {
		return
	}
	c.ui.Warn(fmt.Sprintf("Warning: These were rewritten while the %s was gone, and stay without it. "+
		"To link them after the undo:", u.Kind))
	for _, l := range u.Unlinked {
		command := c.commandLine("acl token update", "-accessor-id="+l.ID, "-append-"+u.Kind+"-id="+u.ID)
		if l.Kind == "role" {
			command = c.commandLine("acl role update", "-id="+l.ID, "-policy-id="+u.ID)
		}
		c.ui.Warn(fmt.Sprintf("  %s %q:\n    %s", line(l.Kind), l.Name, command))
	}
	if more := u.UnlinkedCount - uint64(len(u.Unlinked)); more > 0 {
		c.ui.Warn(fmt.Sprintf("  ... and %d more", more))
	}
}
