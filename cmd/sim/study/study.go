// Package study is the command study: settings varied over shared seeds, with tables and plots.
package study

import (
	"cmp"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"concord/cmd/sim/arguments"
	"concord/internal/setting"
	"concord/sim/study"
	"concord/sim/study/raftstudy"
	"concord/sim/study/socketnode"
)

// sample stands in for a file named sampleName that does not exist.
//
//go:embed five-regions.csv
var sample string

const sampleName = "five-regions.csv"

// Main runs the command and returns its exit code.
func Main(args []string) int {
	if socketnode.IsNode() {
		return serveNode()
	}
	c := command{flags: arguments.NewFlags("study")}
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		if slices.ContainsFunc(args, isHelp) {
			fmt.Print(arguments.Named(overview()))
			return 0
		}
		return c.refuse(fmt.Errorf("name a subject or a study file first, as in '%s gossip -vary fanout=1..6'",
			c.flags.Name()))
	}
	subject, err := c.open(args[0])
	if err != nil {
		return c.refuse(err)
	}
	c.flags.Init(c.flags.Name()+" "+subject.Name, flag.ContinueOnError)
	c.define()
	if slices.ContainsFunc(args, isHelp) {
		text, err := help(subject, c.protocols(subject, args[1:]))
		if err != nil {
			return c.refuse(err)
		}
		return arguments.Code(arguments.Parse(c.flags, text, []string{"-help"}))
	}
	c.defineSettings(subject)
	if err := c.checkNames(subject, args[1:]); err != nil {
		return c.refuse(err)
	}
	words, err := arguments.ParseWords(c.flags, "", args[1:])
	if err != nil {
		return arguments.Code(err)
	}
	if len(words) > 0 && (c.given["events"] || c.changes.Vary.Has("events")) {
		return c.refuse(fmt.Errorf("%q is no option: put events in quotes, as in -events='1s crash n0'", words[0]))
	} else if len(words) > 0 {
		return c.refuse(fmt.Errorf("%q is no option: write -NAME=VALUE, or -vary NAME=A,B without spaces", words[0]))
	}
	plan, err := c.plan()
	if err != nil {
		return c.refuse(err)
	}
	if c.given["draw"] {
		return c.drawViolation(plan)
	}
	if c.sampled {
		plan.About = strings.TrimSpace(plan.About + "\nThe latencies of " + sampleName + " are synthetic, not measured.")
	}
	if c.given["out"] {
		err = checkDirectory(c.out, c.name, plan)
	} else {
		c.out, err = newDirectory(c.name)
	}
	if err != nil {
		return c.refuse(err)
	}
	return Run(c.name, plan, c.out, c.parallel)
}

// serveNode runs one node of a study on sockets.
func serveNode() int {
	subject, err := study.Find(raftstudy.Subject.Name, Subjects)
	if err == nil {
		err = socketnode.Serve(subject)
	}
	if err != nil {
		return complain(err, 1)
	}
	return 0
}

func isHelp(arg string) bool { return slices.Contains([]string{"-h", "--h", "-help", "--help"}, arg) }

// command is a study, and what the command line changes in it.
type command struct {
	flags     *flag.FlagSet
	study     study.Study
	name, dir string // of the study file
	changes   study.Effort
	plot      study.Plot // for each of measures
	measures  []string
	sampled   bool // it uses the built-in matrix

	out, draw      string
	from           uint64
	parallel       int
	quick, patient bool
	sockets        bool
	given          map[string]bool
	twice          error
}

func (c *command) refuse(err error) int {
	text := study.Printable(strings.ReplaceAll(err.Error(), "\n", "; "))
	return arguments.Code(arguments.Check(c.flags, errors.New(text)))
}

// open begins with a subject's defaults, or with a study file.
func (c *command) open(word string) (*study.Subject, error) {
	c.study, c.name, c.dir = study.New(word), word, "."
	subject, unknown := study.Find(word, Subjects)
	if unknown == nil {
		return subject, subject.CheckProtocols(OptionNames()...)
	}
	text, err := study.ReadText(word)
	if errors.Is(err, fs.ErrNotExist) && !strings.ContainsAny(word, "./") {
		return nil, unknown
	} else if err != nil {
		return nil, err
	}
	c.name = strings.TrimSuffix(strings.TrimSuffix(filepath.Base(word), filepath.Ext(word)), ".study")
	c.dir = filepath.Dir(word)
	if c.study, err = study.Parse(text); err == nil {
		subject, err = study.Find(c.study.Subject, Subjects)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", word, err)
	}
	return subject, subject.CheckProtocols(OptionNames()...)
}

// OptionNames are those of the command's own options, which no setting may have.
func OptionNames() []string {
	c, names := command{flags: arguments.NewFlags("study")}, []string{"h", "help"}
	c.define()
	c.flags.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })
	return names
}

func (c *command) define() {
	f := c.flags
	f.IntVar(&c.changes.Seeds, "seeds", c.study.Seeds, "number of runs for each combination of settings")
	f.Uint64Var(&c.from, "from", c.study.From, "first seed")
	f.StringVar(&c.out, "out", "", "`directory` for the results (default a new one in figures)")
	f.StringVar(&c.draw, "draw", "", "only draw the violation of the run `ROW:SEED`, beside the study file or in -out")
	f.IntVar(&c.parallel, "parallel", runtime.GOMAXPROCS(0), "number of runs at a time")
	f.BoolVar(&c.quick, "quick", false, "apply the study file's section 'quick'")
	f.BoolVar(&c.patient, "patient", false, "apply the study file's section 'patient'")
	f.BoolVar(&c.sockets, "sockets", false, "raft: also run a protocol of the lab on real sockets, beside the simulator")
	f.StringVar(&c.plot.Statistic, "statistic", "",
		"mean, median, min, max, sum, share, or a percentile such as p99 (default mean, or median with censored runs)")
	f.StringVar(&c.plot.Kind, "plot", "", "`kind` of the plots: lines, bars, cdf or series")
	f.StringVar(&c.plot.X, "x", "", "the `measure` or varied setting on the horizontal axis, such as requests")
	f.StringVar(&c.plot.Log, "log", "", "logarithmic `axes`: x, y or xy")
	f.Func("measure", "show only these `measures`, with commas between them (default all)", func(list string) error {
		c.measures = strings.Split(list, ",")
		return nil
	})
	var chosen setting.List
	f.Func("set", arguments.SetUsage, func(text string) error {
		list, err := setting.Parse(text)
		for _, choice := range list {
			c.changes.Settings = c.changes.Settings.With(study.Pair{Name: choice.Key(), Value: choice.Value})
		}
		chosen = append(chosen, list...)
		return errors.Join(err, chosen.CheckOverrides())
	})
	f.Func("vary", "`NAME=VALUES`: on,off or 0..6 or 0..50/10 or 150ms..2s; the first -vary is the x axis",
		func(text string) error {
			name, values, ok := strings.Cut(text, "=")
			if !ok {
				return errors.New("write NAME=VALUES, such as fanout=0..6 or prevote=on,off")
			}
			if c.changes.Vary.Has(name) {
				c.twice = fmt.Errorf("%s is varied twice: list all its values in one -vary", name)
			}
			c.changes.Vary = c.changes.Vary.With(study.Pair{Name: name, Value: values})
			return nil
		})
}

// defineSettings adds an option for each setting, and notes which of all options are given.
func (c *command) defineSettings(subject *study.Subject) {
	for _, name := range subject.SettingNames() {
		c.flags.Func(name, "", func(value string) error {
			c.changes.Settings = c.changes.Settings.With(study.Pair{Name: name, Value: value})
			return nil
		})
	}
	c.given = map[string]bool{}
	c.flags.VisitAll(func(f *flag.Flag) {
		if f.Name != "vary" && f.Name != "set" && f.Name != "quick" && f.Name != "patient" && f.Name != "sockets" {
			f.Value = noted{f.Value, c, f.Name}
		}
	})
}

var option = regexp.MustCompile(`^--?(\pL[^=]*)`)

// checkNames gives an unknown option the same suggestions as an unknown name after -vary.
func (c *command) checkNames(subject *study.Subject, args []string) (err error) {
	var known []string
	c.flags.VisitAll(func(f *flag.Flag) { known = append(known, f.Name) })
	for _, arg := range args {
		if m := option.FindStringSubmatch(arg); m != nil {
			if setting.Choose(m[1], "").Servers != "" {
				return fmt.Errorf("for single servers, write -set %s", strings.TrimLeft(arg, "-"))
			}
			err = cmp.Or(err, subject.CheckName(m[1], known...))
		}
	}
	return err
}

// noted is an option that may be given once.
type noted struct {
	flag.Value
	c    *command
	name string
}

func (n noted) Set(text string) error {
	if n.c.given[n.name] {
		n.c.twice = fmt.Errorf("-%s is given twice: give it once", n.name)
	}
	n.c.given[n.name] = true
	return n.Value.Set(text)
}

// plan applies the command line to the study.
func (c *command) plan() (*study.Plan, error) {
	s := c.study
	switch {
	case c.twice != nil:
		return nil, c.twice
	case c.given["seeds"] && c.changes.Seeds < 1 || c.parallel < 1:
		return nil, errors.New("-seeds and -parallel must be positive")
	case c.given["out"] && c.out == "":
		return nil, errors.New("-out needs a directory")
	case c.quick && c.patient:
		return nil, errors.New("choose one of -quick and -patient")
	case c.quick && s.Quick == nil, c.patient && s.Patient == nil:
		arguments.Ignore(c.flags, "without a study file that has a section of that name", "quick", "patient")
	case c.quick:
		s = s.With(s.Quick)
	case c.patient:
		s = s.With(s.Patient)
	}
	if !c.given["seeds"] {
		c.changes.Seeds = 0
	}
	s = s.With(&c.changes)
	if s.From = c.from; c.sockets {
		if s.Subject != raftstudy.Subject.Name {
			return nil, errors.New("only the subject raft runs on sockets: leave out -sockets")
		}
		s.Vary = s.Vary.With(study.Pair{Name: study.RunOn, Value: study.OnSimulator + "," + study.OnSockets})
	}
	if c.measures != nil {
		s.Table, s.Plots = nil, nil
	} else {
		arguments.Ignore(c.flags, "without -measure, which says what it applies to", "statistic", "plot", "log", "x")
	}
	for _, m := range c.measures {
		c.plot.Measure = strings.TrimSpace(m)
		s.Table, s.Plots = append(s.Table, c.plot.Quantity), append(s.Plots, c.plot)
	}
	return c.withoutIdle(s)
}

// withoutIdle plans a study without the fixed settings that have no effect, and warns of those. A varied one stays an
// error, because it is the question that the study is to answer.
func (c *command) withoutIdle(s study.Study) (*study.Plan, error) {
	files := map[string]string{} // a pipe cannot be read again
	read := func(name string) (_ string, err error) {
		if _, known := files[name]; !known {
			files[name], err = c.read(name)
		}
		return files[name], err
	}
	for {
		plan, err := s.Plan(Subjects, read)
		idle, ok := errors.AsType[study.NoEffect](err)
		if !ok || !s.Settings.Has(idle.Setting) {
			return plan, err
		}
		arguments.Warn(c.flags, idle.Error())
		s.Settings = s.Settings.Without(idle.Setting)
	}
}

// read returns a file that a setting names.
func (c *command) read(name string) (string, error) {
	typed := func(p study.Pair) bool { return strings.Contains(p.Value, name) }
	path := name
	if !filepath.IsAbs(name) && !slices.ContainsFunc(slices.Concat(c.changes.Settings, c.changes.Vary), typed) {
		path = filepath.Join(c.dir, name)
	}
	text, err := study.ReadText(path)
	if errors.Is(err, fs.ErrNotExist) && name == sampleName {
		fmt.Fprintf(os.Stderr, "There is no file %s here: using the built-in sample.\n", name)
		c.sampled = true
		return sample, nil
	}
	return text, err
}
