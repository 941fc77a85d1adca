package config

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"concord/agent/daemon"
	"concord/agent/daemon/admission"
	"concord/agent/internal/logging"
	"concord/agent/node"
	"concord/internal/text/typo"
)

// Runtime is the complete and valid configuration of an agent, in the types of its parts.
type Runtime struct {
	Agent daemon.Config // Log and Reload are left to the caller
	Log   logging.Config
	// LeaveOnTerminate and SkipLeaveOnInterrupt say which signals make the agent leave.
	LeaveOnTerminate, SkipLeaveOnInterrupt bool

	// JoinSecret is for an agent that is to enter a closed cluster before it starts (daemon.Enter); nil: it need not.
	JoinSecret *admission.Secret
	// Introduce tells that the agent has to introduce itself to the servers before it starts (process.Introduce).
	Introduce bool

	// AutoReload: reload the configuration when its files change.
	AutoReload bool

	dev     bool
	files   fingerprints // from before anything had read them
	sources []source
	written map[string]any // by key, without what secure and auto_config add
}

// ErrHelp is returned by Load when the arguments ask for help.
var ErrHelp = flag.ErrHelp

// Load reads the agent's arguments and the files they name. The error names every problem.
func Load(args []string) (Runtime, []string, error) { return fromArguments(args, false) }

// fromArguments is Load. With anyHost, what depends on this host is only a warning.
func fromArguments(args []string, anyHost bool) (Runtime, []string, error) {
	var o options
	fs, flags := flagSet(&o)
	if err := fs.Parse(args); err != nil {
		return Runtime{}, nil, typo.Flag(err, fs)
	}
	if fs.NArg() > 0 {
		return Runtime{}, nil, fmt.Errorf("Unexpected extra arguments: %v", fs.Args())
	}
	files := fingerprintsOf(filesOfConfig(o.files))
	sources, warnings, problems := o.sources()
	// Flags win over files, so their lists come first, and their other values last.
	lists, rest := flags().split()
	sources = slices.Concat([]source{lists}, sources, []source{rest})
	b := newBuilder(o.dev)
	b.filesOnly = anyHost
	rt, warnings, err := b.merge(sources, warnings, problems)
	rt.files = fingerprintsOf(filesOfTLS(rt.Agent.TLS))
	maps.Copy(rt.files, files)
	return rt, warnings, err
}

// DataDir returns the data_dir that the arguments set, even if other settings are invalid; empty: there is none, or -dev
// ignores it. It skips pipes, because Load would then find them empty.
func DataDir(args []string) (dir string) {
	var o options
	fs, flags := flagSet(&o)
	if fs.Parse(args) != nil || o.dev {
		return ""
	}
	o.files = slices.DeleteFunc(o.files, func(path string) bool {
		info, err := os.Stat(path)
		return err != nil || !info.IsDir() && !info.Mode().IsRegular()
	})
	sources, _, _ := o.sources()
	for _, s := range append(sources, flags()) {
		if text, _ := s.values["data_dir"].(string); text != "" {
			dir = text
		}
	}
	return dir
}

// ErrFormat tells that a format of configuration files is unknown.
var ErrFormat = errors.New("-config-format must be either 'hcl' or 'json'")

// Validate reads files and folders as Load does with -config-file. What depends on this host is only a warning.
func Validate(paths []string, format string) ([]string, error) {
	o := options{files: paths, format: format}
	if !o.knownFormat() {
		return nil, ErrFormat
	}
	sources, warnings, problems := o.sources()
	sources, notes := asInstance(sources)
	b := newBuilder(false)
	b.filesOnly = true
	rt, warnings, err := b.merge(sources, append(warnings, notes...), problems)
	if damaged := damagedBundles(&rt.Agent.TLS); len(damaged) > 0 {
		problems, _ = errors.AsType[Problems](err)
		err = append(problems, damaged...)
	}
	if rt.Agent.Node.Server && hasConsulsLog(rt.Agent.DataDir) {
		warnings = append(warnings, "data_dir has the state of a Consul server. Concord neither federates nor peers with "+
			"Consul, and some records may not move: run 'migrate check' before you stop Consul")
	}
	return append(warnings, exposure(&rt.Agent)...), err
}

const writeAValue = "write the value that you want, or remove the key"

// These phrases mark the warnings that are Grave.
const (
	notOnThisHost   = "With these files, an agent would not start on this host"
	valueStays      = "an earlier file's value stays: " + writeAValue
	emptyKeepsValue = "its other value stays: " + writeAValue
	keepsSpelling   = "keeps its spelling: write the string that you want in quotes"
	unlikeConsul    = ", unlike in Consul"
	openToEverybody = "lets every user connect"
)

// Grave tells whether a warning is one that nobody may miss: the agent would not start or bootstrap here, or it would
// use another value, such as a token, than a file seems to say.
func Grave(warning string) bool {
	return slices.ContainsFunc([]string{notOnThisHost, valueStays, emptyKeepsValue, keepsSpelling, unlikeConsul,
		openToEverybody, node.ExposedCause}, func(phrase string) bool { return strings.Contains(warning, phrase) })
}

func hasConsulsLog(dataDir string) bool {
	return slices.ContainsFunc([]string{"raft.db", "wal"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dataDir, "raft", name))
		return err == nil
	})
}

func (o *options) knownFormat() bool {
	return o.format == "" || o.format == "json" || o.format == "hcl"
}

// absolute is the path of a file from the root.
func absolute(path string) string {
	if full, err := filepath.Abs(path); err == nil {
		return full
	}
	return path
}

func (o *options) sources() (out []source, warnings []string, problems Problems) {
	if !o.knownFormat() {
		return nil, nil, Problems{"config: " + ErrFormat.Error()}
	}
	for _, path := range o.files {
		found, w, p := o.open(path)
		// A file that is named twice, perhaps with its folder, counts once, at its last place.
		out = slices.DeleteFunc(out, func(s source) bool {
			return slices.ContainsFunc(found, func(f source) bool { return absolute(f.name) == absolute(s.name) })
		})
		out, warnings, problems = append(out, found...), append(warnings, w...), append(problems, p...)
	}
	for _, s := range out {
		if s.doubt != nil {
			warnings = append(warnings, fmt.Sprintf("%s: %v", s.name, s.doubt))
		}
	}
	for i, piece := range o.hcl {
		s, err := parse(fmt.Sprintf("flags-%d.hcl", i), []byte(piece), "hcl")
		if err != nil {
			problems.add(err.Error())
		}
		out = append(out, s)
	}
	return out, warnings, problems
}

// merge makes the runtime configuration of all sources. Unreadable files and wrong types end it, because later problems
// would only be their consequence.
func (b *builder) merge(sources []source, warnings []string, problems Problems) (Runtime, []string, error) {
	merged := source{name: "configuration", values: map[string]any{}}
	for _, s := range sources {
		s.values = s.uninterpreted // Errors describe a value as it was written.
		_, p := s.read()
		problems = append(problems, p...)
	}
	if len(problems) > 0 {
		return Runtime{}, warnings, problems
	}
	for _, s := range sources {
		warnings = append(warnings, s.rename()...)
		warnings = append(warnings, s.idleNulls("", merged.values, s.values)...)
		merged.values = merge(merged.values, s.values)
		warnings = slices.Concat(warnings, s.warnings, s.emptyStrings(merged.values))
	}
	if b.written, problems = merged.read(); len(problems) > 0 {
		return Runtime{}, warnings, problems
	}
	b.sources, b.warnings = sources, warnings
	b.build()
	b.warnings = slices.Concat(b.warnings, b.switchesLeftOff(), b.verifiedGRPC(), b.flagsOverHCL())
	return b.out, b.warnings, b.problems().orNil()
}
