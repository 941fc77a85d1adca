package command

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"concord/agent/api/endpoint"
	"concord/agent/cli/client"
	"concord/catalog/acl"
	"concord/catalog/entry/entrytext"
	"concord/internal/text/escape"
	"concord/internal/text/spelling"
)

// intentionVerbs: https://developer.hashicorp.com/consul/commands/intention
var intentionVerbs = []verb{
	{name: "intention create", usage: "[options] SOURCE DESTINATION", synopsis: "Creates an intention",
		checks: true, example: "intention create web db", setup: createIntention,
		about: "Allows or denies connections from one service to another. * matches all services."},
	{name: "intention check", usage: "[options] SOURCE DESTINATION", synopsis: "Checks whether a connection is allowed",
		checks: true, example: "intention check web db", setup: none(checkIntention),
		about: "Checks whether one service may connect to another. The exit code is 0 if it may, 1 if not, and 2 after an " +
			"error."},
	{name: "intention get", usage: "[options] SOURCE DESTINATION", synopsis: "Shows an intention", checks: true,
		example: "intention get web db", setup: none(getIntention),
		about: "Shows an intention, by its services or its ID. A peer's service is peer:PEER/SERVICE."},
	{name: "intention list", usage: "[options]", synopsis: "Lists all intentions", lenient: true,
		example: "intention list", setup: none(listIntentions), about: "Lists all intentions in order of precedence."},
	{name: "intention match", usage: "[options] SERVICE",
		synopsis: "Lists the intentions that match a service", checks: true,
		example: "intention match db", setup: matchIntentions,
		about: "Lists the intentions that match a service as their destination, or with -source as their source."},
	{name: "intention delete", usage: "[options] SOURCE DESTINATION", synopsis: "Deletes an intention", checks: true,
		example: "intention delete web db", setup: none(deleteIntention),
		about: "Deletes an intention, by its services or its ID. If two services have none, it says so and exits with 0."},
}

// intention is one in the older form of the API.
type intention struct {
	ID              string `json:",omitempty"`
	Description     string `json:",omitempty"`
	SourcePeer      string `json:",omitempty"`
	SourceName      string
	DestinationName string
	Action          string            `json:",omitempty"`
	Permissions     []json.RawMessage `json:",omitempty"`
	JWT             json.RawMessage   `json:",omitempty"`
	Meta            map[string]string `json:",omitempty"`
	Precedence      int               `json:",omitempty"`
	CreatedAt       time.Time         `json:",omitzero"`
}

// source names the source with its peer, in the form that intention get takes.
func (i *intention) source() string {
	return endpoint.QualifiedName{Peer: i.SourcePeer, Name: i.SourceName}.String()
}

// String shows an intention in a line.
func (i *intention) String() string {
	action := i.Action
	if n := len(i.Permissions); n > 0 {
		action = fmt.Sprintf("%d permissions", n)
		if n == 1 {
			action = "1 permission"
		}
	}
	return fmt.Sprintf("%s => %s (%s)", line(i.source()), line(i.DestinationName), action)
}

const intentionsPath = "/v1/connect/intentions"

func between(source, destination string) url.Values {
	return url.Values{"source": {source}, "destination": {destination}}
}

// localPair returns the bare names of two services, if both are local. The command applies the agent's check itself,
// because a command of several writes must fail before the first.
func localPair(source, destination string) (from, to string, err error) {
	s, d := endpoint.ParseQualifiedName(source), endpoint.ParseQualifiedName(destination)
	return s.Name, d.Name, cmp.Or(s.CheckLocal("Source"), d.CheckLocal("Destination"))
}

// nameToRead is the service that a read is about, with its peer. Reads ignore a namespace, so it warns of one.
func (c *call) nameToRead(text string) string {
	given := endpoint.ParseQualifiedName(text)
	name := endpoint.QualifiedName{Peer: given.Peer, Name: given.Name}.String()
	if !given.InDefaultTenant() {
		c.ui.Warn(fmt.Sprintf("Warning: there are no namespaces or partitions, so the result is about %q, not %q.", name,
			text))
	}
	return name
}

func createIntention(fs *flag.FlagSet) func(*call) error {
	allow := fs.Bool("allow", false, "Allow connections. This is the default.")
	deny := fs.Bool("deny", false, "Deny connections.")
	fromFiles := fs.Bool("file", false, "The arguments are files with intentions in JSON; - is standard input.")
	replace := fs.Bool("replace", false, "Replace an existing intention for these services.")
	meta := pairs{}
	fs.Var(meta, "meta", "Metadata, as key=VALUE. Can be repeated.")
	return func(c *call) error {
		if *allow && *deny {
			return errors.New("Only one of -allow or -deny may be specified.")
		}
		var list []*intention
		if *fromFiles {
			c.warnOfIgnored("with -file: set it in the file", "meta")
			for _, file := range c.args {
				i, err := c.intentionIn(file)
				if err != nil {
					return fmt.Errorf("Error: %w", err)
				}
				if *allow && i.Action != "allow" || *deny && i.Action != "deny" {
					return fmt.Errorf("Error: %w", in(file, errors.New("its Action contradicts -allow or -deny")))
				}
				list = append(list, i)
			}
		} else {
			if len(c.args) != 2 {
				return errors.New("Error: Must specify two arguments: source and destination")
			}
			source, destination, err := localPair(c.args[0], c.args[1])
			if err != nil {
				return fmt.Errorf("Error: %w", err)
			}
			i := &intention{SourceName: source, DestinationName: destination, Action: "allow", Meta: meta}
			if *deny {
				i.Action = "deny"
			}
			list = append(list, i)
		}
		for _, i := range list {
			if err := c.createIntention(i, *replace); err != nil {
				return err
			}
		}
		return nil
	}
}

var errNoServices = errors.New("an intention needs a SourceName and a DestinationName")

func (c *call) intentionIn(file string) (*intention, error) {
	text, err := c.document(file)
	if err != nil {
		return nil, err
	}
	var i struct {
		intention
		SourcePartition, SourceNS, DestinationPartition, DestinationNS string
	}
	var fields map[string]any
	if err := cmp.Or(entrytext.Unmarshal(text, &i), entrytext.Unmarshal(text, &fields)); err != nil {
		return nil, in(file, err)
	}
	if i.SourceName == "" || i.DestinationName == "" {
		return nil, in(file, errNoServices)
	}
	from := endpoint.QualifiedName{Peer: i.SourcePeer, Partition: i.SourcePartition, Namespace: i.SourceNS,
		Name: i.SourceName}
	to := endpoint.QualifiedName{Partition: i.DestinationPartition, Namespace: i.DestinationNS, Name: i.DestinationName}
	i.SourceName, i.DestinationName, err = localPair(from.String(), to.String())
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		value, _ := fields[key].(string)
		err = cmp.Or(err, endpoint.CheckQualifier(key, value))
	}
	return &i.intention, in(file, err)
}

func (c *call) createIntention(i *intention, replace bool) error {
	if replace {
		if err := c.usePrimary(); err != nil {
			return err
		}
		old, err := c.exactIntention(i.SourceName, i.DestinationName)
		if err != nil {
			return fmt.Errorf("Error: %w", err)
		}
		if old != nil {
			return c.replaceIntention(old, i)
		}
	}
	if _, err := c.api.Do(http.MethodPost, intentionsPath, nil, i); err != nil {
		return fmt.Errorf("Error creating intention %q: %w", i, err)
	}
	c.ui.Output("Created: " + i.String())
	return nil
}

// replaceIntention writes an intention over another one, which has an ID only if the older API made it.
func (c *call) replaceIntention(old, i *intention) error {
	var err error
	if old.ID != "" {
		err = c.api.Put(intentionsPath+"/"+old.ID, nil, i)
	} else {
		err = c.api.Put(intentionsPath+"/exact", between(i.SourceName, i.DestinationName), i)
	}
	if err != nil {
		return fmt.Errorf("Error replacing intention %q: %w", i, err)
	}
	return nil
}

// exactIntention returns the intention about two services, nil if there is none.
func (c *call) exactIntention(source, destination string) (*intention, error) {
	i := &intention{}
	err := c.api.Get(intentionsPath+"/exact", between(source, destination), i)
	if isStatus(err, http.StatusNotFound) {
		return nil, nil
	}
	return i, err
}

func isStatus(err error, code int) bool {
	var status *client.StatusError
	return errors.As(err, &status) && status.Code == code
}

func checkIntention(c *call) error {
	if len(c.args) != 2 {
		c.ui.Error("Error: command requires exactly two arguments: src and dst")
		return exit(2)
	}
	var answer struct{ Allowed bool }
	query := between(c.nameToRead(c.args[0]), c.nameToRead(c.args[1]))
	if err := c.api.Get(intentionsPath+"/check", query, &answer); err != nil {
		c.ui.Error("Error checking the connection: " + err.Error())
		return exit(2)
	}
	if !answer.Allowed {
		c.ui.Output("Denied")
		return exit(1)
	}
	c.ui.Output("Allowed")
	return nil
}

var errOneOrTwo = errors.New("command requires exactly 1 or 2 arguments")

// checkIntentionID refuses a single argument that is no ID. Most often it is the name of one service.
func checkIntentionID(verb, arg string) error {
	if uuid.Validate(arg) == nil {
		return nil
	}
	return fmt.Errorf("%q is not the ID of an intention: give an ID, or two services as in "+
		"'intention %s SOURCE DESTINATION'", arg, verb)
}

func getIntention(c *call) error {
	i := &intention{}
	switch len(c.args) {
	case 1:
		if err := checkIntentionID("get", c.args[0]); err != nil {
			return err
		}
		err := c.api.Get(intentionsPath+"/"+c.args[0], nil, i)
		var status *client.StatusError
		switch {
		case isStatus(err, http.StatusNotFound):
			return fmt.Errorf("Intention not found with ID %q", c.args[0])
		case errors.As(err, &status):
			return fmt.Errorf("Error reading the intention: Unexpected response %d: %s", status.Code, status.Body)
		case err != nil:
			return fmt.Errorf("Error reading the intention: %w", err)
		}
	case 2:
		source, destination := c.nameToRead(c.args[0]), c.nameToRead(c.args[1])
		var err error
		if i, err = c.exactIntention(source, destination); err != nil {
			return fmt.Errorf("Error reading the intention: %w", err)
		}
		if i == nil {
			return fmt.Errorf("Intention not found with source %q and destination %q", source, destination)
		}
	default:
		return errOneOrTwo
	}
	return c.showIntention(i)
}

func (c *call) showIntention(i *intention) error {
	rows := []string{"Source", i.source(), "Destination", i.DestinationName, "?Description", i.Description,
		"?Action", i.Action, "?ID", i.ID}
	for _, k := range slices.Sorted(maps.Keys(i.Meta)) {
		rows = append(rows, "Meta["+k+"]", i.Meta[k])
	}
	text := lines("", 14, append(rows, "Created At", i.CreatedAt.UTC().Format(time.RFC850))...)
	if len(i.Permissions) > 0 {
		all, err := json.Marshal(i.Permissions)
		if err != nil {
			return err
		}
		var indented bytes.Buffer
		if err := json.Indent(&indented, all, "", "  "); err != nil {
			return err
		}
		text += "Permissions:\n" + escape.JSON(indented.String())
	}
	c.ui.Output(strings.TrimSuffix(text, "\n"))
	return nil
}

func listIntentions(c *call) error {
	var all []*intention
	if err := c.api.Get(intentionsPath, nil, &all); err != nil {
		return fmt.Errorf("Failed to retrieve the intentions list: %w", err)
	}
	c.warnOfHidden("intentions", scope{kind: acl.Intentions})
	if len(all) == 0 {
		c.ui.Error("There are no intentions.")
		return exit(2)
	}
	rows := [][]string{{"ID", "Source", "Action", "Destination", "Precedence"}}
	for _, i := range all {
		rows = append(rows, []string{i.ID, i.source(), i.Action, i.DestinationName, strconv.Itoa(i.Precedence)})
	}
	c.table(rows)
	return nil
}

func matchIntentions(fs *flag.FlagSet) func(*call) error {
	source := fs.Bool("source", false, "Match the service as the source.")
	destination := fs.Bool("destination", false, "Match the service as the destination. This is the default.")
	return func(c *call) error {
		switch {
		case len(c.args) != 1:
			return errors.New("Error: command requires exactly one argument: src or dst")
		case *source && *destination:
			return errors.New("Error: only one of -source or -destination may be specified")
		}
		by := "destination"
		if *source {
			by = "source"
		}
		var found map[string][]*intention
		name := c.nameToRead(c.args[0])
		if err := c.api.Get(intentionsPath+"/match", url.Values{"by": {by}, "name": {name}}, &found); err != nil {
			return fmt.Errorf("Error matching the connection: %w", err)
		}
		for _, i := range found[name] {
			c.ui.Output(line(i.String()))
		}
		return nil
	}
}

const intentionDeleted = "Intention deleted."

func deleteIntention(c *call) error {
	path, query, report := intentionsPath+"/exact", url.Values(nil), intentionDeleted
	switch len(c.args) {
	case 1:
		if err := checkIntentionID("delete", c.args[0]); err != nil {
			return err
		}
		path = intentionsPath + "/" + c.args[0]
	case 2:
		source, destination, err := localPair(c.args[0], c.args[1])
		if err != nil {
			return fmt.Errorf("Error deleting the intention: %w", err)
		}
		query, report = between(source, destination), c.reportOfDeletion(source, destination)
	default:
		return errOneOrTwo
	}
	// The request is sent even if nothing was found, because the token may not see every intention that it can delete.
	if _, err := c.api.Do(http.MethodDelete, path, query, nil); err != nil {
		return fmt.Errorf("Error deleting the intention: %w", err)
	}
	c.ui.Output(report)
	return nil
}

// reportOfDeletion looks at what a deletion will remove, because its response does not tell. Finding nothing is no
// error, so that scripts can repeat the command.
func (c *call) reportOfDeletion(source, destination string) string {
	var found map[string][]*intention
	query := url.Values{"by": {"destination"}, "name": {destination}}
	if err := cmp.Or(c.usePrimary(), c.api.Get(intentionsPath+"/match", query, &found)); err != nil {
		return intentionDeleted + "\nWhether it existed is unknown: " + err.Error()
	}
	report := fmt.Sprintf("Intention not found with source %q and destination %q: nothing to delete.", source, destination)
	var peers, spellings string
	for _, i := range found[destination] {
		switch {
		case !spelling.SameService(i.SourceName, source) || !spelling.SameService(i.DestinationName, destination):
		case i.SourcePeer != "":
			peers += fmt.Sprintf("\n%s stays. Remove it from the config entry service-intentions/%s.", i,
				line(i.DestinationName))
		case i.SourceName != source:
			spellings += fmt.Sprintf("\n%s stays. Delete it with: %s", i,
				c.commandLine("intention delete", i.SourceName, i.DestinationName))
		default:
			report = intentionDeleted
		}
	}
	if report == intentionDeleted { // Another spelling still applies to this service, but a peer's intention never did.
		return report + spellings
	}
	return report + spellings + peers
}
