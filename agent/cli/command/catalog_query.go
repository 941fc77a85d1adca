package command

import (
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/entry/entrytext"
)

// queryVerbs are Concord's own: Consul has prepared queries only in its API.
var queryVerbs = []verb{
	{name: "query write", usage: "[options] FILE", synopsis: "Creates or updates a prepared query",
		about: "Writes a prepared query from a file in HCL or JSON, or from standard input with -. It replaces a query " +
			"with the same name.",
		example: "query write web.hcl", setup: none(writeQuery)},
	{name: "query read", usage: "[options] NAME_OR_ID", synopsis: "Shows a prepared query",
		about:   "Prints a prepared query as JSON, in the format that query write accepts.",
		example: "query read web", setup: none(readQuery)},
	{name: "query list", usage: "[options]", synopsis: "Lists the prepared queries", about: "Lists the prepared queries.",
		example: "query list", setup: none(listQueries)},
	{name: "query delete", usage: "[options] NAME_OR_ID", synopsis: "Deletes a prepared query",
		about: "Deletes a prepared query.", example: "query delete web", setup: none(deleteQuery)},
	{name: "query execute", usage: "[options] NAME_OR_ID", synopsis: "Runs a prepared query",
		about:   "Prints the instances that a prepared query finds.",
		example: "query execute -near=_agent web", setup: executeQuery},
}

// theQuery is the argument of a verb about one query.
func (c *call) theQuery() (string, error) {
	if len(c.args) != 1 {
		return "", missing("The name or ID of one prepared query must be specified")
	}
	return c.args[0], nil
}

// findQuery returns the query with a name or ID, nil if there is none.
func (c *call) findQuery(name string) (*catalog.PreparedQuery, error) {
	var all []*catalog.PreparedQuery
	if err := c.api.Get("/v1/query", nil, &all); err != nil {
		return nil, fmt.Errorf("Error listing prepared queries: %w", err)
	}
	for _, q := range all {
		if name != "" && strings.EqualFold(q.Name, name) || q.ID == name {
			return q, nil
		}
	}
	return nil, nil
}

func writeQuery(c *call) error {
	if len(c.args) != 1 {
		return missing("Must provide one file with a prepared query")
	}
	text, err := c.document(c.args[0])
	if err != nil {
		return fmt.Errorf("Error reading the prepared query: %w", err)
	}
	body, err := queryIn(text)
	if err != nil {
		return fmt.Errorf("Error reading the prepared query: %w", in(c.args[0], err))
	}
	name := ""
	for k, v := range body {
		switch strings.ToLower(k) {
		case "name":
			name, _ = v.(string)
		case "id":
			delete(body, k) // query read prints it, perhaps that of another cluster
		}
	}
	c.readCurrent()
	old, err := c.findQuery(name)
	if err != nil {
		return err
	}
	method, path := http.MethodPost, "/v1/query"
	if old != nil {
		method, path = http.MethodPut, path+"/"+old.ID
	}
	if _, err := c.api.Do(method, path, nil, body); err != nil {
		return fmt.Errorf("Error writing the prepared query: %w", err)
	}
	c.ui.Output(fmt.Sprintf("Prepared query written: %q", name))
	return nil
}

// queryIn reads the text of a prepared query, JSON or HCL.
func queryIn(text string) (body map[string]any, err error) {
	if body, err = entrytext.Object(text); err == nil && body == nil {
		return nil, errEmpty
	}
	for k, v := range body {
		body[k] = object(k, v)
	}
	return body, err
}

// object undoes HCL's form of objects, lists of one. Only targets are a list of objects.
func object(key string, v any) any {
	list, isObject := v.([]map[string]any)
	if !isObject {
		return v
	}
	if strings.EqualFold(key, "targets") {
		return list
	}
	merged := map[string]any{}
	for _, part := range list {
		maps.Copy(merged, part)
	}
	for k, inner := range merged {
		merged[k] = object(k, inner)
	}
	return merged
}

// named runs a verb on the query in its argument, which must be there.
func (c *call) named(do func(*catalog.PreparedQuery) error) error {
	name, err := c.theQuery()
	if err != nil {
		return err
	}
	q, err := c.findQuery(name)
	if err == nil && q == nil {
		err = fmt.Errorf("Error! No prepared query exists with the name or ID: %s", name)
	}
	if err != nil {
		return err
	}
	return do(q)
}

func readQuery(c *call) error {
	return c.named(func(q *catalog.PreparedQuery) error {
		return c.printJSON(q, "    ")
	})
}

func deleteQuery(c *call) error {
	c.readCurrent()
	return c.named(func(q *catalog.PreparedQuery) error {
		if _, err := c.api.Do(http.MethodDelete, "/v1/query/"+q.ID, nil, nil); err != nil {
			return fmt.Errorf("Error deleting the prepared query: %w", err)
		}
		c.ui.Output("Prepared query deleted: " + c.args[0])
		return nil
	})
}

func listQueries(c *call) error {
	var all []*catalog.PreparedQuery
	if err := c.api.Get("/v1/query", nil, &all); err != nil {
		return fmt.Errorf("Error listing prepared queries: %w", err)
	}
	c.warnOfHidden("prepared queries", scope{kind: acl.Query})
	rows := [][]string{{"ID", "Name", "Service", "Template", "Session"}}
	for _, q := range all {
		rows = append(rows, []string{q.ID, q.Name, q.Service.Service, q.Template.Type, q.Session})
	}
	c.table(rows)
	return nil
}

func executeQuery(fs *flag.FlagSet) func(*call) error {
	near := fs.String("near", "", "Sort by estimated round-trip time from this node; _agent: from this agent.")
	limit := fs.Int("limit", 0, "Maximum number of instances; 0: all.")
	return func(c *call) error {
		name, err := c.theQuery()
		if err != nil {
			return err
		}
		var found struct {
			Nodes               []*catalog.CheckServiceNode
			Service, Datacenter string
		}
		query := url.Values{"near": {*near}, "limit": {strconv.Itoa(*limit)}}
		if err := c.api.Get("/v1/query/"+name+"/execute", query, &found); err != nil {
			return fmt.Errorf("Error running the prepared query: %w", err)
		}
		c.warnOfHidden("instances", scope{kind: acl.Node}, scope{acl.Service, found.Service})
		rows := [][]string{{"Node", "Datacenter", "Service ID", "Address", "Port"}}
		for _, i := range found.Nodes {
			address := i.Service.Address
			if address == "" {
				address = i.Node.Address
			}
			port := strconv.Itoa(i.Service.Port)
			rows = append(rows, []string{i.Node.Node, found.Datacenter, i.Service.ID, address, port})
		}
		c.table(rows)
		return nil
	}
}
