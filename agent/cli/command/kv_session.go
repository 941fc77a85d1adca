package command

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"time"

	"concord/catalog"
	"concord/catalog/acl"
)

// sessionVerbs are Concord's own: Consul has sessions only in its API.
var sessionVerbs = []verb{
	{name: "session create", usage: "[options]", synopsis: "Creates a session",
		about: "Creates a session and prints its ID, for kv put -acquire. The session is invalidated when its node or " +
			"one of its checks fails.",
		example: "session create -name=deploy -behavior=delete", setup: createSession},
	{name: "session list", usage: "[options]", synopsis: "Lists sessions",
		about: "Lists the sessions of all nodes, or of one.", example: "session list -node=web-1", setup: listSessions},
	{name: "session renew", usage: "[options] ID", synopsis: "Renews a session",
		about:   "Resets the TTL of a session that has not expired.",
		example: "session renew 5b6ab10e-1fe4-4b3a-a2e5-0e3d2a3a9a55", setup: none(sessionVerb("renew", "Renewed"))},
	{name: "session destroy", usage: "[options] ID", synopsis: "Destroys a session",
		about:   "Destroys a session and releases its locks.",
		example: "session destroy 5b6ab10e-1fe4-4b3a-a2e5-0e3d2a3a9a55",
		setup:   none(sessionVerb("destroy", "Destroyed"))},
}

func createSession(fs *flag.FlagSet) func(*call) error {
	name := fs.String("name", "", "Name of the session.")
	node := fs.String("node", "", "Node whose health the session depends on; by default that of this agent.")
	behavior := fs.String("behavior", catalog.BehaviorRelease,
		"What happens to its locked keys when the session is invalidated: release or delete.")
	ttl := fs.Duration("ttl", 0,
		"Time within which the session must be renewed. By default it expires after twice this time; 0: never.")
	delay := fs.Duration("lock-delay", 15*time.Second,
		"Time after the session is invalidated in which nobody can acquire its locks.")
	return func(c *call) error {
		body := map[string]any{"Name": *name, "Behavior": *behavior, "TTL": ttl.String(), "LockDelay": delay.String()}
		if *node != "" {
			body["Node"] = *node
		}
		out, err := c.api.Do(http.MethodPut, "/v1/session/create", nil, body)
		if err != nil {
			return fmt.Errorf("Error creating session: %w", err)
		}
		var created struct{ ID string }
		if err := json.Unmarshal(out, &created); err != nil {
			return fmt.Errorf("Error creating session: %w", err)
		}
		c.ui.Output(created.ID)
		return nil
	}
}

func listSessions(fs *flag.FlagSet) func(*call) error {
	node := fs.String("node", "", "Only sessions of this node.")
	return func(c *call) error {
		path := "/v1/session/list"
		if *node != "" {
			path = "/v1/session/node/" + *node
		}
		var found []catalog.Session
		if err := c.api.Get(path, nil, &found); err != nil {
			return fmt.Errorf("Error listing sessions: %w", err)
		}
		c.warnOfHidden("sessions", scope{acl.Session, *node})
		rows := [][]string{{"ID", "Name", "Node", "TTL", "Behavior"}}
		for _, s := range found {
			rows = append(rows, []string{s.ID, s.Name, s.Node, s.TTL, s.Behavior})
		}
		c.table(rows)
		return nil
	}
}

// sessionVerb does something to one session, and says that it is done.
func sessionVerb(what, done string) func(*call) error {
	return func(c *call) error {
		if len(c.args) != 1 {
			return missing("The ID of one session must be specified")
		}
		if err := c.api.Put("/v1/session/"+what+"/"+c.args[0], nil, nil); err != nil {
			return fmt.Errorf("Error: failed to %s the session: %w", what, err)
		}
		c.ui.Output(done + " session: " + c.args[0])
		return nil
	}
}
