package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"concord/agent/api/survey"
	"concord/agent/node/archive"
)

// snapshotVerbs: https://developer.hashicorp.com/consul/commands/snapshot
var snapshotVerbs = []verb{
	{name: "snapshot save", usage: "[options] FILE", synopsis: "Saves a snapshot of the servers' state",
		about: "Saves a point-in-time backup of the servers' state: keys, nodes, services, checks, sessions, ACLs and " +
			"config entries. FILE holds secrets: all ACL tokens, the private key of the mesh CA, and the credentials of " +
			"auth methods and peerings. It holds no gossip key, and no key of the agent CA. With secure, it is all that " +
			"new servers need to take over the client agents.",
		example: "snapshot save backup.snap", setup: snapshotSave},
	{name: "snapshot inspect", usage: "[options] FILE", synopsis: "Displays information about a snapshot file",
		about: "Verifies the integrity of FILE, and summarizes its contents. On a terminal it names the kinds of " +
			"secrets in FILE. For a Consul snapshot it also lists what Concord cannot restore or use.",
		example: "snapshot inspect backup.snap", offline: true, setup: snapshotInspect},
	{name: "snapshot decode", usage: "[options] FILE", synopsis: "Prints the records of a snapshot file as JSON",
		offline: true,
		about: "Prints each record in FILE as a line of JSON. The output includes tokens and other secrets. A string " +
			"that is not UTF-8 is printed in base64, and the line's field Base64 lists its JSON pointer, such as " +
			"/Data/Value. Base64Names does the same for the names of fields.",
		example: "snapshot decode backup.snap", setup: none(snapshotDecode)},
	{name: "snapshot salvage", usage: "-data-dir=<path> FILE", synopsis: "Saves what is readable in a damaged data directory",
		about: "Writes a snapshot from the data directory of a stopped server, when no server has a whole state. It " +
			"changes nothing there, and also reads the data that the server has moved aside. It applies the whole log, " +
			"with writes that may never have been acknowledged. If something is unreadable, it lists that, still writes " +
			"FILE, and exits with 2. It needs about three times the size of the state beside FILE.",
		example: "snapshot salvage -data-dir=/var/lib/concord salvage.snap", offline: true, setup: snapshotSalvage},
}

// fileArgument is the one argument.
func (c *call) fileArgument() (string, error) {
	switch len(c.args) {
	case 0:
		return "", errors.New("Missing FILE argument")
	case 1:
		return c.args[0], nil
	}
	return "", fmt.Errorf("Too many arguments (expected 1, got %d)", len(c.args))
}

// snapshotSave gives the file its name only after it has checked the whole file.
func snapshotSave(fs *flag.FlagSet) func(*call) error {
	parts := fs.String("append-filename", "", "Add to the name of FILE: version, dc, or both, separated by a comma.")
	kept := fs.Uint64("copy", 0, "Save the state that the restore at this index has replaced, and not the present state.")
	return func(c *call) error {
		path, err := c.fileArgument()
		if err == nil && *parts != "" {
			path, err = c.appendTo(path, strings.Split(*parts, ","))
		}
		if err != nil {
			return err
		}
		ignored, secrets := map[string]bool{}, archive.Secrets{}
		from := "/v1/snapshot"
		if c.gave("copy") {
			from = copyPath(*kept)
		}
		index, err := c.saveTo(context.Background(), from, path, func(r archive.Record) error {
			secrets.Note(r)
			if what := r.Ignored(); what != "" {
				ignored[what] = true
			}
			return nil
		})
		if err != nil {
			return err
		}
		c.ui.Output(fmt.Sprintf("Saved and verified snapshot to index %d", index))
		if !c.gave("copy") {
			ctx, cancel := context.WithTimeout(context.Background(), confirmPatience)
			defer cancel()
			if err := c.confirmBackup(ctx, index); err != nil && !notFound(err) {
				c.hint("The cluster may not have recorded this backup: " + err.Error())
			}
		}
		c.tellSecrets(secrets)
		if len(ignored) > 0 {
			c.hint("Consul could restore this snapshot, but would ignore: " +
				strings.Join(slices.Sorted(maps.Keys(ignored)), ", "))
		}
		return nil
	}
}

func (c *call) tellSecrets(s archive.Secrets) {
	if len(s) > 0 {
		c.hint("Store this snapshot securely. It holds " + s.String() + ".")
	}
}

// appendTo adds facts of the agent to the name of a file, before its extension.
func (c *call) appendTo(path string, parts []string) (string, error) {
	var self struct {
		Config struct{ Version, Datacenter string }
	}
	if err := c.api.Get("/v1/agent/self", nil, &self); err != nil {
		return "", fmt.Errorf("Error querying Consul agent: %w", err)
	}
	extension := filepath.Ext(path)
	name := strings.TrimSuffix(path, extension)
	for _, part := range parts {
		switch part {
		case "version":
			name += "-" + self.Config.Version
		case "dc":
			name += "-" + self.Config.Datacenter
		default:
			// A backup with a shorter name is better than none.
			c.hint(fmt.Sprintf("-append-filename accepts version and dc: ignoring %q", part))
		}
	}
	return name + extension, nil
}

// saveTo saves a snapshot and returns its index. It calls each with the records.
func (c *call) saveTo(ctx context.Context, from, path string, each func(archive.Record) error) (uint64, error) {
	p := c.progress("Saving the snapshot")
	defer p.end()
	body, err := c.api.Follow(ctx, from, url.Values{"confirm": {""}})
	if err != nil {
		return 0, fmt.Errorf("Error saving snapshot: %w", err)
	}
	defer body.Close()
	return writeVerified(path, io.TeeReader(body, p), each)
}

// writeVerified is saveTo for an archive from any source.
func writeVerified(path string, body io.Reader, each func(archive.Record) error) (uint64, error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".unverified.tmp*")
	if err != nil {
		return 0, fmt.Errorf("Error writing unverified snapshot file: %w", err)
	}
	defer os.Remove(f.Name())
	defer f.Close()
	m, err := archive.Read(io.TeeReader(body, f), each)
	if err != nil {
		return 0, fmt.Errorf("Error verifying snapshot: %w", err)
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return 0, fmt.Errorf("Error writing unverified snapshot file: %w", err)
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return 0, fmt.Errorf("Error renaming snapshot file: %w", err)
	}
	return m.Index, nil
}

// onlyCheck is for those who want no records.
func onlyCheck(archive.Record) error { return nil }

// openSnapshot opens the file that the command names.
func (c *call) openSnapshot() (*os.File, error) {
	path, err := c.fileArgument()
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("Error opening snapshot file: %w", err)
	}
	return f, nil
}

// surveyFile reads a file from its beginning, and returns there.
func surveyFile(f *os.File) (*survey.Survey, error) {
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	state, err := archive.Load(f, "")
	if err != nil {
		return nil, err
	}
	defer state.Close()
	_, err = f.Seek(0, io.SeekStart)
	return survey.Of(state), err
}
