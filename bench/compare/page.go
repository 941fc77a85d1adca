package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"concord/sim/study/report"
)

// A page has each table between one of the first two lines and the last.
const (
	beginMarker = "<!-- bench/compare writes from here: do not edit -->\n"
	fleetMarker = "<!-- bench/compare writes the fleet from here: do not edit -->\n"
	endMarker   = "<!-- to here -->\n"
)

// pageLine is a figure on the page. Its label is short, so that the table fits without wrapping.
type pageLine struct {
	row    string
	metric metric
	label  string
}

// detail begins the label of a further figure of the line above. The chart leaves those out.
const detail = "– "

func floodLines(row, label string) []pageLine {
	return []pageLine{{row, rate, label}, {row, peakMemory, detail + "leader's peak memory"},
		{row, worstWait, detail + "bystander's worst wait"}}
}

type pageSection struct {
	title string
	lines []pageLine
}

// pageSections are what a user who chooses the product wants to know. The terminal shows all other figures.
var pageSections = []pageSection{
	{"At the leader", []pageLine{
		{"put3", rate, "PUT"}, {"put3", p99, detail + "p99"},
		{"put3-paced", p99, "PUT at 1,000/s, p99"},
		{"get", rate, "GET, one server"},
		{"consistent", rate, "consistent GET"},
		{"register3", rate, "registration"},
		{"health10", rate, "health, 10 instances"},
		{"health1000", rate, "health, 1,000 instances"},
		{"dns-a", rate, "DNS A, 3 instances"},
		{"watch-key", elapsed, "waking 5,000 blocking queries"}, {"watch-key", memory, detail + "memory"},
		{"memory", memory, "memory with 100,000 keys"}, {"memory", diskBytes, detail + "disk writes to load them"},
		{largeRow, rate, "PUT of 100 KB"}, {largeRow, diskBytes, detail + "disk writes"},
		{"names", elapsed, "names of 50,000 values of 1 KB"},
		{"names-large", elapsed, "names of 2,500 values of 100 KB"},
	}},
	{"150 transparent proxies", []pageLine{
		{transparentRow, changeCPU, "CPU for another registration"}, {transparentRow, memory, detail + "server's memory"},
	}},
	{"Through a client agent", []pageLine{
		{"agent-put", rate, "PUT with TLS and ACLs"},
		{"agent-get", rate, "GET with TLS and ACLs"},
		{"agent-health", rate, "health with TLS and ACLs"},
	}},
	{"Overload", slices.Concat(
		floodLines("flood-small", "5,000 writers of 256 bytes"),
		floodLines("flood-large", "2,000 writers of 100 KB"),
		floodLines("flood-agents", "2,000 writers, at client agents"),
		floodLines("flood-read", "2,000 readers of 100 KB"),
	)},
	{"Recovery", []pageLine{
		{"leader-killed", elapsed, "the leader is killed"},
		{"leader-vanishes", elapsed, "the leader's host vanishes"},
		{"host-vanishes", elapsed, "a vanished host leaves DNS"},
	}},
}

func followLines(row, label string) []pageLine {
	return []pageLine{{row, changeCPU, label + ": server's CPU"}, {row, agentCPU, detail + "each agent's CPU"},
		{row, sentBytes, detail + "sent to each agent"}}
}

func fleetLines(row, label string) []pageLine {
	return []pageLine{{row, changeCPU, label + ": servers' CPU"}, {row, sentBytes, detail + "sent for each watcher"},
		{row, storedShare, detail + "changes stored in time"}, {row, p99, detail + "until the last watcher, p99"},
		{row, memory, detail + "leader's memory"}, {row, recovery, detail + "all current after a restart"}}
}

// fleetSections have a table of their own, so that they can be measured without the others.
var fleetSections = []pageSection{
	{"One change, real agents", slices.Concat(followLines("follow100", "100 instances"),
		followLines("follow1000", "1,000 instances"), followLines("follow10000", "10,000 instances"))},
	{"One change, played agents", slices.Concat(fleetLines("fleet1000", "1,000 agents"),
		fleetLines("fleet3000", "3,000 agents"), fleetLines("fleet10000", "10,000 agents"))},
}

var pageUnits = map[metric]string{rate: "ops/s", elapsed: "ms", p99: "ms", worstWait: "ms", memory: "MiB",
	peakMemory: "MiB", diskBytes: "B/B", changeCPU: "ms", agentCPU: "ms", sentBytes: "bytes", storedShare: "%",
	recovery: "s"}

var errUnusual = errors.New("-page describes the usual load: measure without -clients, -rate, -scale and -profile")

// writePage replaces each table for which there are results, and writes the chart beside the page.
func (r *results) writePage(path string) error {
	if r.Clients != usualClients || r.Rate != 0 || r.Scale != usualScale || r.Profiled {
		return errUnusual
	}
	if err := r.writeTable(path, fleetMarker, r.pageTable(fleetSections), nil); err != nil {
		return err
	}
	return r.writeTable(path, beginMarker, r.pageTable(pageSections), r.bars())
}

func (r *results) writeTable(path, marker, table string, bars []report.Bar) error {
	if table == "" {
		return nil
	}
	before, after, err := cutPage(path, marker)
	if err != nil {
		return err
	}
	parts := []string{table, r.pageCaption(), r.warnings(append(r.peers(), concord))}
	if bars != nil {
		file := strings.TrimSuffix(path, filepath.Ext(path)) + ".svg"
		chart := report.Bars("How many times as good Concord is",
			fmt.Sprintf("median, least and most; rounds: %d", r.Rounds), "ratio: above 1, Concord is better", bars)
		if err := os.WriteFile(file, []byte(chart), 0o644); err != nil {
			return err
		}
		parts = append(parts, fmt.Sprintf("![The ratios of the table, with their spread](%s)\n", filepath.Base(file)))
	}
	return os.WriteFile(path, []byte(before+marker+"\n"+paragraphs(parts...)+"\n"+endMarker+after), 0o644)
}

func cutPage(path, marker string) (before, after string, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return "", "", fmt.Errorf("-page: %w", err)
	}
	before, rest, _ := strings.Cut(string(text), marker)
	_, after, found := strings.Cut(rest, endMarker)
	if !found {
		return "", "", fmt.Errorf("-page: %s needs these two lines:\n%s%s", path, marker, endMarker)
	}
	return before, after, nil
}

// peers returns the other products that were measured.
func (r *results) peers() []role {
	return slices.DeleteFunc([]role{consul, etcd}, func(who role) bool { return r.Programs[who].Product == "" })
}

func (r *results) pageTable(sections []pageSection) string {
	sides := append([]role{concord}, r.peers()...)
	lines := [][]string{{"work", "unit"}}
	for _, who := range sides {
		lines[0] = append(lines[0], products[who])
	}
	for _, section := range sections {
		heading := make([]string, len(lines[0]))
		heading[0] = "**" + unbroken(section.title) + "**"
		for _, l := range section.lines {
			if r.pageCell(l, concord) == "" {
				continue
			}
			if heading != nil {
				lines, heading = append(lines, heading), nil
			}
			cells := []string{unbroken(l.label), pageUnits[l.metric]}
			for _, who := range sides {
				cells = append(cells, unbroken(r.pageCell(l, who)))
			}
			lines = append(lines, cells)
		}
	}
	return table(lines)
}

// unbroken keeps a browser from wrapping a cell.
func unbroken(cell string) string { return strings.ReplaceAll(cell, " ", "\u00a0") }

// pageCell has a program's figure. That of a peer comes with Concord's lead, and is bold if the peer is better.
func (r *results) pageCell(l pageLine, who role) string {
	own, lead := r.figure(l.row, who, l.metric).median, r.lead(l.row, who, l.metric).median
	switch errs, _ := r.errorsOf(l.row, who); {
	case own == 0 && errs > 0:
		return "failed"
	case own == 0:
		return ""
	case who == concord || lead == 0:
		return number(own)
	case lead < 1:
		return fmt.Sprintf("**%s (%.2f×)**", number(own), lead)
	case lead < 10:
		return fmt.Sprintf("%s (%.1f×)", number(own), lead)
	}
	return fmt.Sprintf("%s (%s×)", number(own), ratio(lead))
}

// pageCaption says what was measured, and sums up the counts of all floods, which would be lines of zeros.
func (r *results) pageCaption() string {
	text := fmt.Sprintf("Measured on %s with %s", r.Date, r.Machine)
	for i, who := range r.peers() {
		text += []string{", beside ", " and "}[i] + r.name(who)
	}
	text += fmt.Sprintf(".\nRounds: %d. Each load: %s s.\n", r.Rounds, r.seconds())
	for _, who := range append([]role{concord}, r.peers()...) {
		floods, sum := 0, map[metric]float64{}
		for _, s := range r.Samples {
			if s.Role == who && s.has(worstWait) {
				floods++
				for m, v := range s.Values {
					sum[m] += v
				}
			}
		}
		if floods > 0 {
			text += fmt.Sprintf("%s in all its %d floods: elections %s, errors of the bystander %s, requests of flooders "+
				"refused %s and failed %s.\n", products[who], floods,
				count(sum[elections]), count(sum[bystanderErrors]), count(sum[refused]), count(sum[failed]))
		}
	}
	return text
}

func (r *results) bars() (bars []report.Bar) {
	for _, section := range pageSections {
		for _, l := range section.lines {
			for _, who := range r.peers() {
				if s := r.lead(l.row, who, l.metric); s.median > 0 && !strings.HasPrefix(l.label, detail) {
					bars = append(bars,
						report.Bar{Group: l.label, Series: "beside " + products[who], Value: s.median, Low: s.low, High: s.high})
				}
			}
		}
	}
	return bars
}
