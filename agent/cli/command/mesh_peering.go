package command

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// peeringVerbs: https://developer.hashicorp.com/consul/commands/peering
var peeringVerbs = []verb{
	{name: "peering delete", usage: "[options] -name NAME", synopsis: "Deletes a peering",
		about:   "Deletes a peering. The two clusters no longer see each other's services.",
		example: "peering delete -name=east", setup: deletePeering},
	{name: "peering establish", usage: "[options] -name NAME -peering-token TOKEN",
		synopsis: "Establishes a peering",
		about:    "Establishes a peering with the cluster that generated the token. A token works only once.",
		example: "peering establish -name=west " +
			"-peering-token=$TOKEN", setup: establishPeering},
	{name: "peering exported-services", usage: "[options] -name NAME", synopsis: "Lists the services exported to a peer",
		about: "Lists the services that this cluster exports to a peer.", example: "peering exported-services -name=east",
		setup: peerExports},
	{name: "peering generate-token", usage: "[options] -name NAME", synopsis: "Generates a peering token",
		about: "Generates a token with which another cluster can establish a peering with this one. Keep it secret " +
			"until it is used.",
		example: "peering generate-token -name=east", setup: generateToken},
	{name: "peering list", usage: "[options]", synopsis: "Lists peerings",
		about: "Lists the peerings with other clusters.", example: "peering list", setup: listPeerings},
	{name: "peering read", usage: "[options] -name NAME", synopsis: "Shows a peering",
		about: "Shows a peering and its state.", example: "peering read -name=east", setup: readPeering},
}

// peering is a connection to another cluster.
type peering struct {
	ID, Name, State, PeerID, PeerServerName string
	Meta                                    map[string]string
	PeerCAPems, PeerServerAddresses         []string
	CreateIndex, ModifyIndex                uint64
	StreamStatus                            struct {
		ImportedServices, ExportedServices   []string
		LastHeartbeat, LastReceive, LastSend *time.Time
	}
}

// errNoPeer is a usage error of the commands that need a name.
const errNoPeer = "Missing the required -name flag"

func peeringPath(name string) string { return "/v1/peering/" + name }

func formatFlag(fs *flag.FlagSet) *string {
	return fs.String("format", "pretty", "Output format: pretty or json.")
}

func badFormat(format string) bool { return format != "pretty" && format != "json" }

const errFormat = "Invalid format, valid formats are {json|pretty}"

func deletePeering(fs *flag.FlagSet) func(*call) error {
	name := fs.String("name", "", "Name of the peer.")
	return func(c *call) error {
		if *name == "" {
			return badUsage(errNoPeer)
		}
		if _, err := c.api.Do(http.MethodDelete, peeringPath(*name), nil, nil); err != nil {
			return fmt.Errorf("Error deleting peering for %s: %w", *name, err)
		}
		c.ui.Output(fmt.Sprintf("Successfully submitted peering connection, %s, for deletion", *name))
		return nil
	}
}

func establishPeering(fs *flag.FlagSet) func(*call) error {
	name := fs.String("name", "", "Local name for the peer.")
	token := fs.String("peering-token", "", "Peering token that the other cluster generated.")
	meta := pairs{}
	fs.Var(meta, "meta", "Metadata, as key=VALUE. Can be repeated.")
	return func(c *call) error {
		switch {
		case *name == "":
			return badUsage(errNoPeer)
		case *token == "":
			return badUsage("Missing the required -peering-token flag")
		}
		body := struct {
			PeerName, PeeringToken string
			Meta                   map[string]string `json:",omitempty"`
		}{*name, *token, meta}
		if _, err := c.api.Do(http.MethodPost, "/v1/peering/establish", nil, body); err != nil {
			return fmt.Errorf("Error establishing peering for %s: %w", *name, err)
		}
		c.ui.Output("Successfully established peering connection with " + *name)
		return nil
	}
}

func generateToken(fs *flag.FlagSet) func(*call) error {
	name := fs.String("name", "", "Local name for the peer.")
	addresses := fs.String("server-external-addresses", "",
		"Comma-separated HOST:PORT addresses at which the peer reaches these servers; by default their own addresses.")
	format := formatFlag(fs)
	meta := pairs{}
	fs.Var(meta, "meta", "Metadata, as key=VALUE. Can be repeated.")
	return func(c *call) error {
		switch {
		case *name == "":
			return badUsage(errNoPeer)
		case badFormat(*format):
			return badUsage(errFormat)
		}
		body := struct {
			PeerName                string
			Meta                    map[string]string `json:",omitempty"`
			ServerExternalAddresses []string          `json:",omitempty"`
		}{PeerName: *name, Meta: meta}
		if *addresses != "" {
			body.ServerExternalAddresses = strings.Split(*addresses, ",")
		}
		text, err := c.api.Do(http.MethodPost, "/v1/peering/token", nil, body)
		var out struct{ PeeringToken string }
		if err == nil {
			err = json.Unmarshal(text, &out)
		}
		if err != nil {
			return fmt.Errorf("Error generating peering token for %s: %w", *name, err)
		}
		if *format == "json" {
			return c.indented(out)
		}
		c.ui.Output(out.PeeringToken)
		return nil
	}
}

// indented shows a value as JSON.
func (c *call) indented(v any) error { return c.printJSON(v, "  ") }

func listPeerings(fs *flag.FlagSet) func(*call) error {
	format := formatFlag(fs)
	return func(c *call) error {
		if badFormat(*format) {
			return badUsage(errFormat)
		}
		var all []json.RawMessage
		if err := c.api.Get("/v1/peerings", nil, &all); err != nil {
			return fmt.Errorf("Error listing peerings: %w", err)
		}
		if *format == "json" {
			return c.indented(all)
		}
		if len(all) == 0 {
			c.ui.Output("There are no peering connections.")
			return nil
		}
		rows := [][]string{{"Name", "State", "Imported Svcs", "Exported Svcs", "Meta"}}
		for _, text := range all {
			var p peering
			if err := json.Unmarshal(text, &p); err != nil {
				return err
			}
			rows = append(rows, []string{p.Name, p.State, strconv.Itoa(len(p.StreamStatus.ImportedServices)),
				strconv.Itoa(len(p.StreamStatus.ExportedServices)), strings.Join(p.meta(), ",")})
		}
		c.table(rows)
		return nil
	}
}

func (p *peering) meta() (list []string) {
	for _, k := range slices.Sorted(maps.Keys(p.Meta)) {
		list = append(list, k+"="+p.Meta[k])
	}
	return list
}

// peering reads one, as text and in its parts.
func (c *call) peering(name string) (text json.RawMessage, p *peering, err error) {
	err = c.api.Get(peeringPath(name), nil, &text)
	if notFound(err) {
		return nil, nil, fmt.Errorf("No peering with name %s found.", name)
	}
	if err == nil {
		err = json.Unmarshal(text, &p)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("Error reading peering: %w", err)
	}
	return text, p, nil
}

func readPeering(fs *flag.FlagSet) func(*call) error {
	return showPeering(fs, func(text json.RawMessage, p *peering) (any, string) { return text, p.String() })
}

func peerExports(fs *flag.FlagSet) func(*call) error {
	return showPeering(fs, func(_ json.RawMessage, p *peering) (any, string) {
		return p.StreamStatus.ExportedServices, strings.Join(p.StreamStatus.ExportedServices, "\n")
	})
}

// showPeering is a verb that prints something of one peering, in JSON or for a person.
func showPeering(fs *flag.FlagSet, part func(json.RawMessage, *peering) (any, string)) func(*call) error {
	name, format := fs.String("name", "", "Name of the peer."), formatFlag(fs)
	return func(c *call) error {
		switch {
		case *name == "":
			return badUsage(errNoPeer)
		case badFormat(*format):
			return badUsage(errFormat)
		}
		text, p, err := c.peering(*name)
		if err != nil {
			return err
		}
		value, words := part(text, p)
		if *format == "json" {
			return c.indented(value)
		}
		c.ui.Output(words)
		return nil
	}
}

// String shows a peering to a person.
func (p *peering) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Name:         %s\nID:           %s\nState:        %s\n", p.Name, p.ID, p.State)
	if len(p.Meta) > 0 {
		fmt.Fprintf(&b, "Meta:\n    %s\n", strings.Join(p.meta(), "\n    "))
	}
	fmt.Fprintf(&b, "\nPeer ID:               %s\nPeer Server Name:      %s\nPeer CA Pems:          %d\n", p.PeerID,
		p.PeerServerName, len(p.PeerCAPems))
	for _, address := range p.PeerServerAddresses {
		fmt.Fprintf(&b, "Peer Server Address:   %s\n", address)
	}
	s := &p.StreamStatus
	fmt.Fprintf(&b, "\nImported Services: %d\nExported Services: %d\n\n", len(s.ImportedServices), len(s.ExportedServices))
	fmt.Fprintf(&b, "Last Heartbeat:    %v\nLast Send:         %v\nLast Receive:      %v\n\n", s.LastHeartbeat, s.LastSend,
		s.LastReceive)
	fmt.Fprintf(&b, "Create Index: %d\nModify Index: %d\n", p.CreateIndex, p.ModifyIndex)
	return b.String()
}
