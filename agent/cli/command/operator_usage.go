package command

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// usageVerbs: https://developer.hashicorp.com/consul/commands/operator/usage
var usageVerbs = []verb{
	{name: "operator usage instances", usage: "[options]", synopsis: "Counts services, their instances and nodes",
		about:   "Counts services, their instances and nodes, and the parts of the service mesh.",
		example: "operator usage instances -all-datacenters",
		setup:   usageInstances},
	{name: "operator utilization", usage: "[options]", synopsis: "Generates a license report (Consul Enterprise only)",
		about: "Requests the license utilization report, which only Consul Enterprise generates. 'PROGRAM operator usage " +
			"instances' counts services and nodes.", example: "operator utilization",
		setup: none(utilization)},
}

// usage counts what one datacenter has.
type usage struct {
	Services, ServiceInstances, Nodes, BillableServiceInstances int
	ConnectServiceInstances                                     map[string]int
}

func usageInstances(fs *flag.FlagSet) func(*call) error {
	billable := fs.Bool("billable", false, "Display only billable service info. Not with -connect.")
	connect := fs.Bool("connect", false, "Display only Connect service info. Not with -billable.")
	all := fs.Bool("all-datacenters", false, "Display service counts from all datacenters.")
	return func(c *call) error {
		if *billable && *connect {
			return badUsage("Cannot specify both -billable and -connect flags")
		}
		query := url.Values{}
		if *all {
			query.Set("global", "")
		}
		var answer struct{ Usage map[string]usage }
		err := c.api.Get("/v1/operator/usage", query, &answer)
		if *all && isStatus(err, http.StatusInternalServerError) {
			answer.Usage, err = c.usageOfEach()
		}
		if err != nil {
			err = fmt.Errorf("Error fetching usage information: %w", err)
			if len(answer.Usage) == 0 {
				return err
			}
		}
		var parts []string
		if !*connect {
			parts = append(parts, billableText(answer.Usage, *all), nodesText(answer.Usage))
		}
		if !*billable {
			parts = append(parts, connectText(answer.Usage, *all))
		}
		c.ui.Output(strings.Join(parts, "\n\n"))
		return err
	}
}

// usageOfEach asks the datacenters one by one. The error names those that are missing.
func (c *call) usageOfEach() (map[string]usage, error) {
	var names []string
	err := c.api.Get("/v1/catalog/datacenters", nil, &names)
	answer := struct{ Usage map[string]usage }{} // each response adds to the map
	for _, dc := range names {
		if failed := c.api.Get("/v1/operator/usage", url.Values{"dc": {dc}}, &answer); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s is not counted: %w", line(dc), failed))
		}
	}
	return answer.Usage, err
}

// section lays out rows below a title. A total stands behind an empty row.
func section(title string, rows [][]string, total []string) string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 2, 6, ' ', 0)
	if total != nil {
		rows = append(rows, make([]string, len(total)), total)
	}
	for _, row := range rows {
		fmt.Fprintln(w, cells(row))
	}
	w.Flush()
	return title + "\n" + b.String()
}

func billableText(of map[string]usage, all bool) string {
	var sum, services int
	var heads strings.Builder
	rows := [][]string{{"Services", "Service instances"}}
	if all {
		rows[0] = append([]string{"Datacenter"}, rows[0]...)
	}
	for _, dc := range slices.Sorted(maps.Keys(of)) {
		u := of[dc]
		sum, services = sum+u.BillableServiceInstances, services+u.Services
		fmt.Fprintf(&heads, "%s Billable Service Instances: %d\n", dc, u.BillableServiceInstances)
		row := []string{strconv.Itoa(u.Services), strconv.Itoa(u.BillableServiceInstances)}
		if all {
			row = append([]string{dc}, row...)
		}
		rows = append(rows, row)
	}
	var total []string
	if all {
		total = []string{"Total", strconv.Itoa(services), strconv.Itoa(sum)}
	}
	return fmt.Sprintf("Billable Service Instances Total: %d\n%s\n%s", sum, heads.String(), section("Billable Services",
		rows, total))
}

func nodesText(of map[string]usage) string {
	sum, rows := 0, [][]string{{"Datacenter", "Count"}}
	for _, dc := range slices.Sorted(maps.Keys(of)) {
		sum += of[dc].Nodes
		rows = append(rows, []string{dc, strconv.Itoa(of[dc].Nodes)})
	}
	return section("Nodes", rows, []string{"Total", strconv.Itoa(sum)})
}

func connectText(of map[string]usage, all bool) string {
	sum, rows := 0, [][]string{{"Type", "Service instances"}}
	if all {
		rows[0] = append([]string{"Datacenter"}, rows[0]...)
	}
	for _, dc := range slices.Sorted(maps.Keys(of)) {
		counts := of[dc].ConnectServiceInstances
		for _, kind := range slices.Sorted(maps.Keys(counts)) {
			sum += counts[kind]
			row := []string{kind, strconv.Itoa(counts[kind])}
			if all {
				row = append([]string{dc}, row...)
			}
			rows = append(rows, row)
		}
	}
	var total []string
	if all {
		total = []string{"Total", "", strconv.Itoa(sum)}
	}
	return section("Connect Services", rows, total)
}

func utilization(c *call) error {
	text, err := c.api.Do("GET", "/v1/operator/utilization", nil, nil)
	if notFound(err) {
		return badUsage("This is a feature of Consul Enterprise. 'operator usage instances' counts services and nodes.")
	}
	if err != nil {
		return fmt.Errorf("Error generating report: %w", err)
	}
	c.outputJSON(string(text))
	return nil
}
