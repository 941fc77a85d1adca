package serf

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"

	"concord/internal/text/usertext"
	"concord/swim"
	"concord/transport"
	"concord/transport/udp"
)

// Load reads the configuration: first the files, in the order of their flags, then the other flags. Later values
// replace earlier ones, but handlers and addresses to join are added. It returns flag.ErrHelp if the flags ask for
// help.
func Load(args []string) (c Config, warnings []string, err error) {
	var files []string
	fs, _ := flagSet(&Config{}, &files)
	if err := fs.Parse(args); err != nil {
		return c, nil, err
	}
	if fs.NArg() > 0 {
		return c, nil, fmt.Errorf("%q is not a flag: the agent takes no arguments", fs.Arg(0))
	}
	for _, f := range files {
		paths, err := configFiles(f)
		if err != nil {
			return c, nil, fmt.Errorf("Error reading configuration: %w", err)
		}
		for _, path := range paths {
			doubt, err := c.readFile(path)
			if err != nil {
				return c, nil, err
			}
			if doubt != nil {
				warnings = append(warnings, fmt.Sprintf("Warning: %v", doubt))
			}
		}
	}
	fs, _ = flagSet(&c, new([]string))
	if err := fs.Parse(args); err != nil {
		return c, nil, err
	}
	if c, err = c.WithDefaults(); err != nil {
		return c, nil, err
	}
	warnings = append(warnings, c.correct()...)
	return c, warnings, c.Validate()
}

// correct changes the values that Serf starts with and that this agent cannot use, with a warning.
func (c *Config) correct() (warnings []string) {
	if c.Role != "" {
		warnings = append(warnings, "Deprecation warning: 'Role' has been replaced with 'Tags'")
	}
	for _, f := range []struct {
		name   string
		p      *Duration
		lowest Duration
	}{{"RetryInterval", &c.RetryInterval, minRetryInterval}, {"BroadcastTimeout", &c.BroadcastTimeout, minBroadcastTimeout}} {
		if *f.p < f.lowest {
			*f.p = f.lowest
			warnings = append(warnings, fmt.Sprintf("Warning: '%s' is too low. Setting to %v", f.name, f.lowest))
		}
	}
	if c.RejoinAfterLeave && c.SnapshotPath == "" {
		warnings = append(warnings, "Warning: 'RejoinAfterLeave' enabled without snapshot file")
	}
	if c.Protocol >= oldestProtocol && c.Protocol < protocolVersion {
		warnings = append(warnings, fmt.Sprintf("Warning: protocol %d has no effect: agents use Concord's own protocol",
			c.Protocol))
		c.Protocol = protocolVersion
	}
	return append(warnings, c.fitSizes()...)
}

// fitSizes lowers the size limits to what fits into a packet. Serf takes higher ones.
func (c *Config) fitSizes() (warnings []string) {
	s := swim.LAN()
	s.Name, s.Addr, s.MaxPacket = "n", netip.MustParseAddrPort("127.0.0.1:1"), transport.MaxDatagram-udp.Overhead
	for _, f := range []struct {
		key          string
		limit, trial *int
	}{{"user_event_size_limit", &c.UserEventSize, &s.MaxEvent}, {"query_size_limit", &c.QuerySize, &s.MaxQuery},
		{"query_response_size_limit", &c.QueryResponseSize, &s.MaxResponse}} {
		most := sort.Search(s.MaxPacket, func(n int) bool { *f.trial = n + 1; return s.Validate() != nil })
		if *f.trial = most; *f.limit > most {
			*f.limit = most
			warnings = append(warnings, fmt.Sprintf("Warning: '%s' is too high for a packet. Setting to %d", f.key, most))
		}
	}
	return warnings
}

// configFiles returns a file, or the files of a folder whose names end in .json, in alphabetical order.
func configFiles(path string) (paths []string, _ error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, err
	}
	entries, err := os.ReadDir(path) // in alphabetical order
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".json") && !e.IsDir() {
			paths = append(paths, filepath.Join(path, e.Name()))
		}
	}
	return paths, err
}

// readFile takes over a file. JSON in another encoding only causes a doubt, because the agent of a host must start again.
func (c *Config) readFile(path string) (doubt, _ error) {
	data, doubt := usertext.ReadFile(path)
	if doubt != nil && !json.Valid(data) {
		return nil, fmt.Errorf("Error reading configuration: %w", doubt)
	}
	if err := c.merge(data); err != nil {
		return nil, fmt.Errorf("Error decoding '%s': line %d: %w", path, 1+bytes.Count(data[:offset(data, err)], []byte("\n")), err)
	}
	return doubt, nil
}

// offset is where in the data an error is.
func offset(data []byte, err error) int {
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch _, field, unknown := strings.Cut(err.Error(), "unknown field "); {
	case errors.As(err, &syntax):
		return int(syntax.Offset)
	case errors.As(err, &kind):
		return int(kind.Offset)
	case unknown:
		return max(0, bytes.Index(data, []byte(field)))
	}
	return len(data)
}

// merge takes over a file's content.
func (c *Config) merge(data []byte) error {
	lists := []*[]string{&c.EventHandlers, &c.StartJoin, &c.RetryJoin}
	var before [][]string
	for _, l := range lists {
		before = append(before, *l)
		*l = nil
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(c); err == io.EOF {
		return errors.New("the file is empty")
	} else if err != nil {
		return err
	}
	if _, err := d.Token(); err != io.EOF {
		return errors.New("trailing data after the object")
	}
	for i, l := range lists {
		*l = slices.Concat(before[i], *l)
	}
	return nil
}

// help is what each flag is for, in the order of the help.
type help struct{ name, arg, text string }

// flagSet returns flags that set the configuration, and the help for each. It adds the named files to files.
func flagSet(c *Config, files *[]string) (*flag.FlagSet, []help) {
	fs := flag.NewFlagSet("agent", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	var all []help
	tell := func(name, arg, text string) { all = append(all, help{name, arg, text}) }
	text := func(p *string, name, arg, about string) { fs.StringVar(p, name, *p, ""); tell(name, arg, about) }
	toggle := func(p *bool, name, about string) { fs.BoolVar(p, name, *p, ""); tell(name, "", about) }
	number := func(p *int, name, arg, about string) { fs.IntVar(p, name, *p, ""); tell(name, arg, about) }
	span := func(p *Duration, name, arg, about string) { fs.TextVar(p, name, *p, ""); tell(name, arg, about) }
	many := func(p *[]string, name, arg, about string) { fs.Var((*list)(p), name, ""); tell(name, arg, about) }

	text(&c.NodeName, "node", "NAME", "Name of this member, unique in the pool; by default the hostname.")
	text(&c.Bind, "bind", "ADDR", "Address to bind gossip to, for TCP and UDP; by default 0.0.0.0:7946.")
	text(&c.Interface, "iface", "NAME", "Network interface whose address to bind to.")
	text(&c.Advertise, "advertise", "ADDR", "Address to advertise to other members, "+
		"if it differs from the bind address.")
	many(files, "config-file", "FILE", "JSON file with settings. Can be repeated.")
	many(files, "config-dir", "DIR", "Directory of such files; its .json files are read in the order of their names.")
	many(&c.StartJoin, "join", "ADDR", "Member to join at startup; the agent exits if none of them responds.")
	many(&c.RetryJoin, "retry-join", "ADDR", "Member to join; the agent retries until one of them responds.")
	span(&c.RetryInterval, "retry-interval", "30s", "Interval between join attempts.")
	number(&c.RetryMax, "retry-max", "N", "Number of join attempts after which the agent exits; 0: unlimited.")
	toggle(&c.ReplayOnJoin, "replay", "Replay past user events when joining at startup.")
	text(&c.Role, "role", "ROLE", "Deprecated: '-tag role=ROLE'.")
	fs.Var((*tags)(&c.Tags), "tag", "")
	tell("tag", "KEY=VALUE", "Tag to advertise for this member. Can be repeated.")
	text(&c.TagsFile, "tags-file", "FILE", "File in which changed tags are persisted.")
	text(&c.EncryptKey, "encrypt", "KEY", "Gossip key: 16, 24 or 32 bytes in base64 (keygen generates one).")
	text(&c.KeyringFile, "keyring-file", "FILE", "File with the gossip keys, which the agent updates when they change.")
	many(&c.EventHandlers, "event-handler", "[TYPES=]SCRIPT", "Script to run on events. Can be repeated.")
	text(&c.RPCAddr, "rpc-addr", "ADDR", "RPC address for the CLI, or unix:///path; by default "+DefaultRPCAddr+".")
	text(&c.RPCAuth, "rpc-auth", "TOKEN", "Token with which RPC clients must authenticate.")
	text(&c.SnapshotPath, "snapshot", "FILE", "File in which members and clocks are saved, to rejoin after a restart.")
	toggle(&c.RejoinAfterLeave, "rejoin", "Rejoin the members in the snapshot even after having left.")
	text(&c.Profile, "profile", "lan|wan|local", "Timing profile for the network between the members; by default lan.")
	text(&c.LogLevel, "log-level", "LEVEL", "trace, debug, info, warn or err; by default info.")
	toggle(&c.LeaveOnTerm, "leave-on-term", "Leave the pool gracefully on SIGTERM.")
	toggle(&c.SkipLeaveOnInt, "skip-leave-on-interrupt", "Do not leave the pool on SIGINT.")
	span(&c.BroadcastTimeout, "broadcast-timeout", "5s", "Timeout for broadcasting that this member leaves.")
	text(&c.PidFile, "pid-file", "FILE", "File to write the process ID to.")
	fs.BoolFunc("disable-compression", "", func(string) error { return nil })
	tell("disable-compression", "", "Ignored: messages are never compressed.")
	fs.BoolVar(&c.UseNewTimeFormat, "msgpack-use-new-time-format", c.UseNewTimeFormat, "")
	tell("msgpack-use-new-time-format", "", "Ignored: no message contains a timestamp.")
	number(&c.Protocol, "protocol", "5", "Ignored if it is from 2 to 5: agents use Concord's own protocol.")
	fs.StringVar(&c.Discover, "discover", c.Discover, "")
	fs.BoolVar(&c.EnableSyslog, "syslog", c.EnableSyslog, "")
	return fs, all
}

// FlagHelp describes the agent's flags.
func FlagHelp() string {
	var b strings.Builder
	_, all := flagSet(&Config{}, new([]string))
	for _, h := range all {
		name := "-" + h.name
		if h.arg != "" {
			name += "=" + h.arg
		}
		fmt.Fprintf(&b, "  %s\n     %s\n", name, h.text)
	}
	return b.String()
}

// list is a flag that may be given more than once.
type list []string

func (l *list) String() string     { return strings.Join(*l, ",") }
func (l *list) Set(v string) error { *l = append(*l, v); return nil }

// tags are the -tag flags.
type tags map[string]string

func (t *tags) String() string { return fmt.Sprint(map[string]string(*t)) }

func (t *tags) Set(v string) error {
	key, value, ok := strings.Cut(v, "=")
	if !ok || key == "" {
		return fmt.Errorf("Invalid tag: '%s'", v)
	}
	if *t == nil {
		*t = tags{}
	}
	(*t)[key] = value
	return nil
}
