package command

import (
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"concord/catalog/filter"
)

// exportVerbs: https://developer.hashicorp.com/consul/commands/services/export and .../exported-services
var exportVerbs = []verb{
	{name: "services export", usage: "[options]", synopsis: "Exports a service to peers",
		about:   "Exports a service to peers. Existing consumers of the service are kept.",
		example: "services export -name=web -consumer-peers=east,west", setup: exportService},
	{name: "services exported-services", usage: "[options]", synopsis: "Lists exported services",
		about:   "Lists the services that this cluster exports to its peers.",
		example: "services exported-services -format=json",
		setup:   sharedServices("exported", resolvedRows)},
	{name: "services imported-services", usage: "[options]", synopsis: "Lists imported services",
		about: "Lists the services that this cluster imports from its peers.", example: "services imported-services",
		setup: sharedServices("imported", importedRows)},
}

// consumer is a cluster or a partition that may use a service.
type consumer struct {
	Peer      string `json:",omitempty"`
	Partition string `json:",omitempty"`
}

// exports is the configuration entry that says which services are exported.
type exports struct {
	Kind, Name string
	Services   []exportedService
	Meta       map[string]string `json:",omitempty"`
	// ModifyIndex is that of the entry that was read.
	ModifyIndex uint64 `json:",omitempty"`
}

type exportedService struct {
	Name      string
	Consumers []consumer
}

// add lets consumers use a service.
func (e *exports) add(service string, consumers []consumer) {
	i := slices.IndexFunc(e.Services, func(s exportedService) bool { return s.Name == service })
	if i < 0 {
		i, e.Services = len(e.Services), append(e.Services, exportedService{Name: service})
	}
	s := &e.Services[i]
	for _, c := range consumers {
		if !slices.Contains(s.Consumers, c) {
			s.Consumers = append(s.Consumers, c)
		}
	}
}

func exportService(fs *flag.FlagSet) func(*call) error {
	name := fs.String("name", "", "Name of the service, or * for all.")
	peers := fs.String("consumer-peers", "", "Comma-separated peers to export the service to.")
	partitions := fs.String("consumer-partitions", "", "Consul Enterprise only: partitions to export the service to.")
	return func(c *call) error {
		switch {
		case *name == "":
			return badUsage("Missing the required -name flag")
		case *peers == "" && *partitions == "":
			return badUsage("Missing the required -consumer-peers or -consumer-partitions flag")
		}
		var consumers []consumer
		var to []string
		if *peers != "" {
			to = append(to, fmt.Sprintf("cluster peers %q", *peers))
			for peer := range strings.SplitSeq(*peers, ",") {
				consumers = append(consumers, consumer{Peer: strings.TrimSpace(peer)})
			}
		}
		if *partitions != "" {
			to = append(to, fmt.Sprintf("partitions %q", *partitions))
			for partition := range strings.SplitSeq(*partitions, ",") {
				consumers = append(consumers, consumer{Partition: strings.TrimSpace(partition)})
			}
		}
		if err := c.export(*name, consumers); err != nil {
			return err
		}
		c.ui.Output(fmt.Sprintf("Successfully exported service %q to %s", *name, strings.Join(to, " and to ")))
		return nil
	}
}

// export changes the entry, unless it has changed since it was read.
func (c *call) export(service string, consumers []consumer) error {
	const entry = "exported-services/default"
	c.readCurrent()
	var e exports
	if err := c.api.Get("/v1/config/"+entry, nil, &e); err != nil && !notFound(err) {
		return fmt.Errorf("Error reading config entry %s: %w", entry, err)
	}
	e.Kind, e.Name = "exported-services", "default"
	e.add(service, consumers)
	query := url.Values{"cas": {strconv.FormatUint(e.ModifyIndex, 10)}}
	e.ModifyIndex = 0 // only the servers write it
	out, err := c.api.Do(http.MethodPut, "/v1/config", query, e)
	if err != nil {
		return fmt.Errorf("Error writing config entry %s: %w", entry, err)
	}
	if strings.TrimSpace(string(out)) != "true" {
		return fmt.Errorf("Config entry %s was modified concurrently: please try again", entry)
	}
	return nil
}

// resolved is a service with those that may use it.
type resolved struct {
	Service   string
	Consumers struct {
		Peers      []string `json:",omitempty"`
		Partitions []string `json:",omitempty"`
	}
}

// imported is a service of another cluster.
type imported struct{ Service, SourcePeer string }

func importedRows(all []imported) [][]string {
	rows := [][]string{{"Service", "Source Peer"}}
	for _, s := range all {
		rows = append(rows, []string{s.Service, s.SourcePeer})
	}
	return rows
}

// sharedServices lists those that are exported, or imported.
func sharedServices[T any](how string, rows func([]T) [][]string) func(*flag.FlagSet) func(*call) error {
	return func(fs *flag.FlagSet) func(*call) error { return listShared(fs, how, rows) }
}

func listShared[T any](fs *flag.FlagSet, how string, rows func([]T) [][]string) func(*call) error {
	format := fs.String("format", "pretty", "Output format: pretty or json.")
	expression := fs.String("filter", "", "List only services that match this filter expression.")
	return func(c *call) error {
		if *format != "pretty" && *format != "json" {
			return badUsage("Invalid format, valid formats are {pretty|json}")
		}
		choose := func(all any) any { return all }
		if *expression != "" {
			chosen, err := filter.Compile(*expression, reflect.TypeFor[T]())
			if err != nil {
				return fmt.Errorf("Error while creating filter: Failed to create boolean expression evaluator: %w", err)
			}
			choose = chosen.Apply
		}
		var all []T
		if err := c.api.Get("/v1/"+how+"-services", nil, &all); err != nil {
			return fmt.Errorf("Error reading %s services: %w", how, err)
		}
		all = choose(all).([]T)
		if len(all) == 0 {
			c.ui.Output("No " + how + " services found")
			return nil
		}
		if *format == "json" {
			return c.printJSON(all, "    ")
		}
		c.table(rows(all))
		return nil
	}
}

// resolvedRows leave out partitions if there are none.
func resolvedRows(all []resolved) [][]string {
	rows := [][]string{{"Service", "Consumer Peers"}}
	parted := slices.ContainsFunc(all, func(s resolved) bool { return len(s.Consumers.Partitions) > 0 })
	if parted {
		rows[0] = append(rows[0], "Consumer Partitions")
	}
	for _, s := range all {
		row := []string{s.Service, strings.Join(s.Consumers.Peers, ", ")}
		if parted {
			row = append(row, strings.Join(s.Consumers.Partitions, ", "))
		}
		rows = append(rows, row)
	}
	return rows
}
