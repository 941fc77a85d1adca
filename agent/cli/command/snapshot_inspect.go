package command

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"concord/agent/node/archive"
)

// size is how much of a snapshot has something in common: a kind of records, or the beginning of keys.
type size struct {
	Name  string
	Sum   int
	Count int
}

type sizes map[string]*size

func (s sizes) add(name string, bytes int) {
	if s[name] == nil {
		s[name] = &size{Name: name}
	}
	s[name].Sum += bytes
	s[name].Count++
}

// sorted returns the largest first, and the sum of all.
func (s sizes) sorted() (list []*size, sum int) {
	for _, e := range s {
		list = append(list, e)
		sum += e.Sum
	}
	slices.SortFunc(list, func(a, b *size) int {
		return cmp.Or(cmp.Compare(b.Sum, a.Sum), cmp.Compare(a.Name, b.Name))
	})
	return list, sum
}

type metadata struct {
	ID      string
	Size    int64
	Index   uint64
	Term    uint64
	Version int
}

// inspection is what `snapshot inspect` tells, in the form and order of its JSON.
type inspection struct {
	Meta        metadata
	Stats       []*size
	StatsKV     []*size
	TotalSize   int
	TotalSizeKV int
}

func snapshotInspect(fs *flag.FlagSet) func(*call) error {
	idle(fs)
	details := fs.Bool("kvdetails", false, "Show how much space the keys of the KV store take.")
	depth := fs.Int("kvdepth", 2, "With -kvdetails: number of path segments by which keys are grouped.")
	filter := fs.String("kvfilter", "", "With -kvdetails: include only keys with this prefix.")
	format := fs.String("format", "pretty", "Output format: pretty or json.")
	return func(c *call) error {
		f, err := c.openSnapshot()
		if err != nil {
			return err
		}
		defer f.Close()
		kinds, keys, secrets := sizes{}, sizes{}, archive.Secrets{}
		m, err := archive.Read(f, func(r archive.Record) error {
			secrets.Note(r)
			bytes := 1 + len(r.Value)
			kinds.add(r.Kind(), bytes)
			if key, ok := r.Key(); *details && ok && strings.HasPrefix(key, *filter) {
				parts := strings.Split(key, "/")
				keys.add(strings.Join(parts[:min(max(*depth, 1), len(parts))], "/"), bytes)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("Error reading snapshot: %w", err)
		}
		defer c.tellSecrets(secrets)
		if m.Cluster == "" { // it may be Consul's
			defer c.warnOfLosses(f)
		}
		out := inspection{Meta: metadata{m.ID, m.Size, m.Index, m.Term, m.Version}}
		out.Stats, out.TotalSize = kinds.sorted()
		out.StatsKV, out.TotalSizeKV = keys.sorted()
		switch *format {
		case "pretty":
			c.ui.Output(out.text())
		case "json":
			return c.printJSON(out, "   ")
		default:
			return fmt.Errorf("Error outputting enhanced snapshot data: Unknown format: %s", *format)
		}
		return nil
	}
}

// warnOfLosses writes to standard error, because scripts parse the rest.
func (c *call) warnOfLosses(f *os.File) {
	switch found, err := surveyFile(f); {
	case err != nil:
		c.ui.Warn("Could not check what a restore would leave out: " + err.Error())
	case !found.Empty():
		c.ui.Warn("\nA restore into Concord would report:\n" + found.String())
	}
}

// typeColumn is the width of the column of kinds: the longest name of a kind that each snapshot of Consul has, and the
// gap. Scripts count columns.
const typeColumn = 28

func (i *inspection) text() string {
	var b strings.Builder
	m := &i.Meta
	for _, line := range [][2]any{{"ID", m.ID}, {"Size", m.Size}, {"Index", m.Index}, {"Term", m.Term}, {"Version", m.Version}} {
		fmt.Fprintf(&b, " %-13s%v\n", line[0], line[1])
	}
	writeSizes(&b, "Type", typeColumn, i.Stats, i.TotalSize)
	if len(i.StatsKV) > 0 {
		writeSizes(&b, "Key Name", 0, i.StatsKV, i.TotalSizeKV)
	}
	return strings.TrimSuffix(b.String(), "\n")
}

func writeSizes(b *strings.Builder, head string, width int, list []*size, total int) {
	const gap = 6
	width = max(width, len(head)+gap)
	for _, s := range list {
		width = max(width, len(line(s.Name))+gap)
	}
	row := func(name, count, size string) { fmt.Fprintf(b, " %-*s%-11s%s\n", width, name, count, size) }
	b.WriteString("\n")
	row(head, "Count", "Size")
	row("----", "----", "----")
	for _, s := range list {
		row(line(s.Name), strconv.Itoa(s.Count), byteSize(s.Sum))
	}
	row("----", "----", "----")
	row("Total", "", byteSize(total))
}

// byteSize is a number of bytes as Consul writes it: 344B, 1.7KB, 5KB.
func byteSize(n int) string {
	units := [...]string{"B", "KB", "MB", "GB", "TB"}
	value, unit := float64(n), 0
	for ; value >= 1024 && unit < len(units)-1; unit++ {
		value /= 1024
	}
	return strings.TrimSuffix(strconv.FormatFloat(value, 'f', 1, 64), ".0") + units[unit]
}
