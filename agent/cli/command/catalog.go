package command

import (
	"flag"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"concord/agent/config"
	"concord/catalog/acl"
	"concord/catalog/health"
)

// catalogVerbs: https://developer.hashicorp.com/consul/commands/catalog
var catalogVerbs = []verb{
	{name: "catalog datacenters", usage: "[options]", synopsis: "Lists all known datacenters", about: "Lists all known datacenters.",
		example: "catalog datacenters", setup: none(datacenters)},
	{name: "catalog nodes", usage: "[options]", synopsis: "Lists all nodes", about: "Lists the nodes in the catalog.",
		example: "catalog nodes -service=web", setup: nodes},
	{name: "catalog services", usage: "[options]", synopsis: "Lists all registered services", about: "Lists the services in the catalog.",
		example: "catalog services -tags", setup: services},
}

// servicesVerbs: https://developer.hashicorp.com/consul/commands/services
var servicesVerbs = []verb{
	{name: "services register", usage: "[options] [FILE...]", synopsis: "Registers services with the agent",
		about: "Registers the services in configuration files, or the one that the flags describe.", example: "services register -name=web -port=8080", setup: register},
	{name: "services deregister", usage: "[options] [FILE...]", synopsis: "Deregisters services from the agent",
		about: "Deregisters the services in configuration files, or the one named by -id.", example: "services deregister -id=web", setup: deregister},
}

func datacenters(c *call) error {
	var names []string
	if err := c.api.Get("/v1/catalog/datacenters", nil, &names); err != nil {
		return fmt.Errorf("Error listing datacenters: %w", err)
	}
	for _, n := range names {
		c.ui.Output(line(n))
	}
	return nil
}

type catalogNode struct {
	ID, Node, Address, Datacenter string
	TaggedAddresses, Meta         map[string]string
	// NodeMeta is the node's metadata in a list of instances, where Meta has something else.
	NodeMeta map[string]string
}

func nodes(fs *flag.FlagSet) func(*call) error {
	detailed := fs.Bool("detailed", false, "Also show tagged addresses and metadata.")
	service := fs.String("service", "", "Only nodes that have an instance of the service.")
	filter := fs.String("filter", "", "Filter expression.")
	near := fs.String("near", "", "Sort by estimated round-trip time from this node; _agent: from this agent.")
	meta := pairs{}
	fs.Var(meta, "node-meta", "Only nodes with this metadata, key=value. Can be repeated.")
	return func(c *call) error {
		query := url.Values{}
		meta.query(query, "node-meta")
		for name, v := range map[string]string{"filter": *filter, "near": *near} {
			if v != "" {
				query.Set(name, v)
			}
		}
		path, scopes := "/v1/catalog/nodes", []scope{{kind: acl.Node}}
		if *service != "" {
			path, scopes = "/v1/catalog/service/"+*service, append(scopes, scope{acl.Service, *service})
		}
		var found []catalogNode
		if err := c.api.Get(path, query, &found); err != nil {
			return fmt.Errorf("Error listing nodes: %w", err)
		}
		c.warnOfHidden("nodes", scopes...)
		if *service != "" {
			for i := range found {
				found[i].Meta = found[i].NodeMeta
			}
		}
		if len(found) == 0 {
			c.ui.Error("No nodes match the given query - try expanding your search.")
			return nil
		}
		if *near == "" {
			slices.SortFunc(found, func(a, b catalogNode) int { return strings.Compare(a.Node, b.Node) })
		}
		c.table(nodeRows(found, *detailed))
		return nil
	}
}

func nodeRows(found []catalogNode, detailed bool) [][]string {
	rows := [][]string{{"Node", "ID", "Address", "DC"}}
	if detailed {
		rows[0] = append(rows[0], "TaggedAddresses", "Meta")
	}
	for _, n := range found {
		row := []string{n.Node, n.ID, n.Address, n.Datacenter}
		if detailed {
			row = append(row, joined(n.TaggedAddresses, ", "), joined(n.Meta, ", "))
		} else if len(n.ID) > 8 {
			row[1] = n.ID[:8]
		}
		rows = append(rows, row)
	}
	return rows
}

func joined(m map[string]string, separator string) string {
	var out []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		out = append(out, k+"="+m[k])
	}
	return strings.Join(out, separator)
}

func services(fs *flag.FlagSet) func(*call) error {
	tags := fs.Bool("tags", false, "Also show the tags of each service.")
	node := fs.String("node", "", "Only services of this node, by name or ID.")
	meta := pairs{}
	fs.Var(meta, "node-meta", "Only services on nodes with this metadata, key=value. Can be repeated.")
	return func(c *call) error {
		found, err := c.servicesOf(*node, meta)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			c.ui.Error("No services match the given query - try expanding your search.")
			return nil
		}
		var rows [][]string
		for _, name := range slices.Sorted(maps.Keys(found)) {
			row := []string{name}
			if *tags {
				slices.Sort(found[name])
				row = append(row, strings.Join(slices.Compact(found[name]), ","))
			}
			rows = append(rows, row)
		}
		c.table(rows)
		return nil
	}
}

// servicesOf are the services of a node, or all of them, with their tags.
func (c *call) servicesOf(node string, meta pairs) (map[string][]string, error) {
	found := map[string][]string{}
	if node == "" {
		query := url.Values{}
		meta.query(query, "node-meta")
		if err := c.api.Get("/v1/catalog/services", query, &found); err != nil {
			return nil, fmt.Errorf("Error listing services: %w", err)
		}
		c.warnOfHidden("services", scope{kind: acl.Service})
		return found, nil
	}
	var n *struct {
		Services map[string]struct {
			Service string
			Tags    []string
		}
	}
	if err := c.api.Get("/v1/catalog/node/"+node, nil, &n); err != nil {
		return nil, fmt.Errorf("Error listing services: %w", err)
	}
	c.warnOfHidden("services", scope{acl.Node, node}, scope{kind: acl.Service})
	if n != nil {
		for _, s := range n.Services {
			found[s.Service] = append(found[s.Service], s.Tags...)
		}
	}
	return found, nil
}

// definitions are the service definitions in configuration files and folders, as the HTTP API takes them.
func (c *call) definitions() ([]map[string]any, error) {
	found, warnings, err := config.ServicesIn(c.args)
	for _, w := range warnings {
		c.ui.Warn(w)
	}
	if err != nil {
		return nil, fmt.Errorf("Error: %w", err)
	}
	if len(found) == 0 && len(c.args) > 0 {
		return nil, fmt.Errorf("%s defines no service: expected a service or services block", strings.Join(c.args, ", "))
	}
	return found, nil
}

// field reads a field of a definition, whatever its case.
func field(def map[string]any, name string) string {
	for k, v := range def {
		if strings.EqualFold(k, name) {
			return fmt.Sprint(v)
		}
	}
	return ""
}

// instance are the flags that describe a service.
type instance struct {
	name, id, kind, address, socket string
	port                            int
	tags                            list
	meta, addresses                 pairs
}

func (i *instance) flags(fs *flag.FlagSet) {
	i.meta, i.addresses = pairs{}, pairs{}
	fs.StringVar(&i.name, "name", "", "Name of the service.")
	fs.StringVar(&i.id, "id", "", "ID of the instance; by default the name.")
	fs.StringVar(&i.kind, "kind", "", "Kind of the service.")
	fs.StringVar(&i.address, "address", "", "Address of the instance; by default that of the node.")
	fs.IntVar(&i.port, "port", 0, "Port of the instance.")
	fs.StringVar(&i.socket, "socket", "", "Path of the instance's Unix socket, instead of an address and port.")
	fs.Var(&i.tags, "tag", "Tag of the instance. Can be repeated.")
	fs.Var(i.meta, "meta", "Metadata of the instance, key=value. Can be repeated.")
	fs.Var(i.addresses, "tagged-address", "Tagged address of the instance, as NAME=ADDRESS:PORT. Can be repeated.")
}

func (i *instance) definition() (map[string]any, error) {
	address := i.address
	if ip := strings.Trim(address, "[]"); net.ParseIP(ip) != nil {
		address = ip
	}
	if !health.UsableAddress(address) {
		return nil, fmt.Errorf("Invalid -address %q: give only an IP address or a host name, and the port in -port", address)
	}
	def := map[string]any{"Name": i.name, "ID": i.id, "Address": address, "Port": i.port, "Tags": []string(i.tags), "Meta": i.meta}
	for field, v := range map[string]string{"Kind": i.kind, "SocketPath": i.socket} {
		if v != "" {
			def[field] = v
		}
	}
	addresses := map[string]any{}
	for name, text := range i.addresses {
		host, port, err := net.SplitHostPort(text)
		number := 0
		if err == nil {
			number, err = strconv.Atoi(port)
		}
		if err == nil && !health.UsableAddress(host) {
			err = fmt.Errorf("%q is neither an IP address nor a host name", host)
		}
		if err != nil {
			return nil, fmt.Errorf("Invalid Tagged Address: %w", err)
		}
		addresses[name] = map[string]any{"Address": host, "Port": number}
	}
	if len(addresses) > 0 {
		def["TaggedAddresses"] = addresses
	}
	return def, nil
}

func register(fs *flag.FlagSet) func(*call) error {
	var i instance
	i.flags(fs)
	return func(c *call) error {
		if i.name != "" && len(c.args) > 0 {
			return badUsage("Service registration requires arguments or -id, not both.")
		}
		if i.name == "" && len(c.args) == 0 {
			return badUsage("Service registration requires at least one argument or flags.")
		}
		if i.name == "" && len(c.given) > 0 {
			return fmt.Errorf("Cannot specify -%s with a file: set it in the file", c.given[0].Name)
		}
		defs, err := c.definitions()
		if err == nil && i.name != "" {
			var def map[string]any
			def, err = i.definition()
			defs = append(defs, def)
		}
		if err != nil {
			return err
		}
		for _, def := range defs {
			if err := c.api.Put("/v1/agent/service/register", nil, def); err != nil {
				return fmt.Errorf("Error registering service %q: %w", field(def, "name"), err)
			}
			c.ui.Output("Registered service: " + field(def, "name"))
		}
		return nil
	}
}

func deregister(fs *flag.FlagSet) func(*call) error {
	id := fs.String("id", "", "ID of the instance.")
	return func(c *call) error {
		if *id != "" && len(c.args) > 0 {
			return badUsage("Service deregistration requires arguments or -id, not both.")
		}
		if *id == "" && len(c.args) == 0 {
			return badUsage("Service deregistration requires at least one argument or -id.")
		}
		defs, err := c.definitions()
		if err != nil {
			return err
		}
		ids := []string{*id}
		if *id == "" {
			ids = nil
			for _, def := range defs {
				if v := field(def, "id"); v != "" {
					ids = append(ids, v)
				} else {
					ids = append(ids, field(def, "name"))
				}
			}
		}
		for _, v := range ids {
			if err := c.api.Put("/v1/agent/service/deregister/"+v, nil, nil); err != nil {
				return fmt.Errorf("Error deregistering service %q: %w", v, err)
			}
			c.ui.Output("Deregistered service: " + v)
		}
		return nil
	}
}
