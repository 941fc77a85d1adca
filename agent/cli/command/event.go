package command

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
)

// eventVerbs: https://developer.hashicorp.com/consul/commands/event and .../watch and .../exec
var eventVerbs = []verb{
	{name: "event", usage: "[options] [payload]", synopsis: "Fires a user event",
		about: "Broadcasts a user event with a name and a payload to all agents of a datacenter, or to those that match " +
			"the filters.",
		example: "event -name=deploy -service=web v1.2.3", setup: fireEvent},
	{name: "watch", usage: "[options] [child...]", synopsis: "Watches a query and runs a command on changes",
		about: "Watches the query that -type selects, and runs a command with each new result on its standard input. " +
			"Without a command, it prints the current result and exits.",
		example: "watch -type=service -service=web ./reload.sh", setup: watchVerb},
	{name: "exec", usage: "[options] [-|command...]", synopsis: "Runs a command on remote agents",
		about: "Runs a command on all agents that match the filters, and shows its output. With -, the script is read " +
			"from standard input. Only agents with disable_remote_exec = false take part. A command keeps running " +
			"if exec is interrupted or gives up. Its agent kills it after one hour, and drops output beyond 1 MiB.",
		example: "exec -service=web uptime", setup: remoteExec},
}

// eventFilter are the flags that say which agents an event is for.
type eventFilter struct{ node, service, tag string }

func (f *eventFilter) flags(fs *flag.FlagSet) {
	fs.StringVar(&f.node, "node", "", "Regular expression to filter on node names.")
	fs.StringVar(&f.service, "service", "", "Regular expression to filter on the names and IDs of service instances.")
	fs.StringVar(&f.tag, "tag", "", "Regular expression to filter on service tags. Must be used with -service.")
}

func (f *eventFilter) check() error {
	if f.tag != "" && f.service == "" {
		return badUsage("Cannot provide tag filter without service filter.")
	}
	for _, e := range [][2]string{{"node", f.node}, {"service", f.service}, {"tag", f.tag}} {
		if _, err := regexp.Compile(e[1]); err != nil {
			return badUsage("Failed to compile %s filter regexp: %v", e[0], err)
		}
	}
	return nil
}

// fire fires an event and returns its ID.
func (c *call) fire(name string, payload []byte, f eventFilter) (string, error) {
	query := url.Values{}
	for param, value := range map[string]string{"node": f.node, "service": f.service, "tag": f.tag} {
		if value != "" {
			query.Set(param, value)
		}
	}
	if payload == nil {
		payload = []byte{}
	}
	out, err := c.api.Do(http.MethodPut, "/v1/event/fire/"+name, query, payload)
	if err != nil {
		return "", err
	}
	var fired struct{ ID string }
	if err := json.Unmarshal(out, &fired); err != nil {
		return "", err
	}
	return fired.ID, nil
}

func fireEvent(fs *flag.FlagSet) func(*call) error {
	name := fs.String("name", "", "Name of the event.")
	var filter eventFilter
	filter.flags(fs)
	return func(c *call) error {
		switch {
		case *name == "":
			return missing("Event name must be specified")
		case len(c.args) > 1:
			return missing("Too many command line arguments.")
		}
		if err := filter.check(); err != nil {
			return err
		}
		var payload []byte
		if len(c.args) == 1 {
			payload = []byte(c.args[0])
		}
		if err := c.reach("/v1/agent/self"); err != nil {
			return err
		}
		id, err := c.fire(*name, payload, filter)
		if err != nil {
			return fmt.Errorf("Error firing event: %w", err)
		}
		c.ui.Output("Event ID: " + id)
		return nil
	}
}
