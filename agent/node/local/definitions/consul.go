package definitions

import (
	"encoding/json"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"concord/agent/node/local"
	"concord/catalog"
	"concord/internal/sys/durable"
)

// A Consul agent has its registrations in the same folders. So people can start either program where the other one ran.
// A file of ours also has what Consul looks for in a service or a state. That is impossible for checks: Consul has text
// where we have numbers. So each check has a copy for Consul, which takes it for its own and gives it another name.
//
// Consul refuses fields that it does not know in a proxy and in what a check does. Older releases know fewer, so empty
// fields are left out there.

// copySuffix ends the names of copies. Consul reads any file in the folder of checks, and releases of Concord that do
// not know copies remove files with this ending.
const copySuffix = ".consul" + durable.TempSuffix

// sidecarSuffix ends the ID of a proxy that a service was registered with.
const sidecarSuffix = "-sidecar-proxy"

// service is a definition with Consul's names of its fields.
type service struct {
	local.ServiceDefinition
	Service string // its name
	Connect struct {
		Native bool `json:",omitempty"`
	}
}

// forConsul are the fields that Consul reads, beside Service.
type forConsul struct {
	Source                     string `json:",omitempty"`
	LocallyRegisteredAsSidecar bool   `json:",omitempty"`
	// Token is a secret that Consul kept here. We only need its fingerprint, but Consul needs the secret.
	Token string `json:",omitempty"`
	// These are the state of a check. Expires is in seconds since 1970.
	Status  string `json:",omitempty"`
	Output  string `json:",omitempty"`
	Expires int64  `json:",omitempty"`
}

// remote says that a definition came over the API.
const remote = "remote"

// checkOfConsul is a check as Consul keeps it.
type checkOfConsul struct {
	Check struct {
		CheckID, Name, Status, Notes, ServiceID, Type string
	}
	ChkType       *probe // nil: maintenance
	Token, Source string
}

// probe is what a check does. Consul has another name for the program.
type probe struct {
	local.CheckDefinition
	ScriptArgs []string
}

// MarshalJSON writes what is set.
func (p *probe) MarshalJSON() ([]byte, error) {
	text, err := json.Marshal(&p.CheckDefinition)
	if err != nil {
		return nil, err
	}
	var fields map[string]any
	if err := json.Unmarshal(text, &fields); err != nil {
		return nil, err
	}
	fields["CheckID"], fields["ScriptArgs"] = fields["ID"], fields["Args"]
	for _, name := range []string{"ID", "Args", "ServiceID", "Token"} {
		delete(fields, name)
	}
	maps.DeleteFunc(fields, func(_ string, v any) bool { return v == nil || v == "" || v == 0.0 || v == false })
	return json.Marshal(fields)
}

// errUnread says that only Consul understands a definition. Its file stays.
var errUnread = errors.New("Concord cannot read this Consul definition, and leaves the file for Consul: " +
	"register it again")

// parseConsuls reads a file that Consul has written.
func (s *Store) parseConsuls(data []byte) (*file, error) {
	var is struct {
		Service, Check *struct{ Service, CheckID string }
		CheckID        string
	}
	if err := json.Unmarshal(data, &is); err != nil {
		return nil, err
	}
	var f *file
	var err error
	switch {
	case is.Service != nil && is.Service.Service != "":
		f, err = s.parseService(data)
	case is.Check != nil && is.Check.CheckID != "":
		f, err = s.parseCheck(data)
	case is.CheckID != "":
		f, err = parseState(data)
	default:
		return nil, errNoVersion
	}
	if err != nil {
		err = errors.Join(errUnread, err)
	}
	return f, err
}

func (s *Store) parseService(data []byte) (*file, error) {
	var f file
	err := json.Unmarshal(data, &f)
	if err == nil {
		def := &f.Service.ServiceDefinition
		def.Name, def.Native, def.Token = f.Service.Service, f.Service.Connect.Native, s.remember(f.Token)
		if f.LocallyRegisteredAsSidecar {
			def.SidecarOf = strings.TrimSuffix(def.ID, sidecarSuffix)
		}
	}
	return &f, err
}

func (s *Store) parseCheck(data []byte) (*file, error) {
	var c checkOfConsul
	if err := json.Unmarshal(data, &c); err != nil {
		return nil, err
	}
	def := &local.CheckDefinition{}
	if c.ChkType != nil {
		def = &c.ChkType.CheckDefinition
		def.Args = c.ChkType.ScriptArgs
	}
	def.ID, def.Name, def.Notes, def.ServiceID = c.Check.CheckID, c.Check.Name, c.Check.Notes, c.Check.ServiceID
	def.Token = s.remember(c.Token)
	return &file{Check: def}, nil
}

func parseState(data []byte) (*file, error) {
	var c struct {
		CheckID string
		forConsul
	}
	err := json.Unmarshal(data, &c)
	return &file{State: &state{c.CheckID, c.Status, c.Output, time.Unix(c.Expires, 0).UTC()}}, err
}

// remember returns the fingerprint of a secret, and keeps the secret for Consul.
func (s *Store) remember(secret string) []byte {
	if secret == "" {
		return nil
	}
	print := catalog.Fingerprint(secret)
	s.secrets[print] = secret
	return []byte(print)
}

// addConsuls adds to a file what Consul looks for.
func (s *Store) addConsuls(f *file) {
	f.forConsul = forConsul{}
	switch {
	case f.Service != nil:
		def := &f.Service.ServiceDefinition
		f.Service.Service, f.Service.Connect.Native, def.Proxy = def.Name, def.Native, withoutMode(def.Proxy)
		f.Source, f.LocallyRegisteredAsSidecar, f.Token = remote, def.SidecarOf != "", s.secrets[string(def.Token)]
	case f.Check != nil:
		f.Token = s.secrets[string(f.Check.Token)]
	case f.State != nil:
		f.Status, f.Output, f.Expires = f.State.Status, f.State.Output, f.State.Expires.Unix()
	}
}

// withoutMode leaves out an empty mode, which is the only empty field that we write.
func withoutMode(p catalog.Proxy) catalog.Proxy {
	var fields map[string]json.RawMessage
	if p == "" || json.Unmarshal([]byte(p), &fields) != nil || string(fields["Mode"]) != `""` {
		return p
	}
	delete(fields, "Mode")
	text, err := json.Marshal(fields)
	if err != nil {
		return p
	}
	return catalog.Proxy(text)
}

// copyChecks makes a copy of each check of a record, and removes those of checks that the record has no more.
func (s *Store) copyChecks(record string, checks []local.CheckDefinition) error {
	before := s.copies[record]
	s.copies[record] = nil
	for i := range checks {
		path := s.hashed(local.PersistCheck, checks[i].ID) + copySuffix // IDs in another case are other checks for Consul
		data, err := s.encodeCheck(&checks[i])
		if err == nil {
			err = update(path, data, false)
		}
		if err != nil {
			return err
		}
		s.copies[record], s.owners[path] = append(s.copies[record], path), record
	}
	for _, path := range before {
		if s.owners[path] == record && !slices.Contains(s.copies[record], path) {
			delete(s.owners, path)
			if err := remove(path); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Store) encodeCheck(def *local.CheckDefinition) ([]byte, error) {
	out := checkOfConsul{Token: s.secrets[string(def.Token)], Source: remote}
	out.Check.CheckID, out.Check.Name, out.Check.Notes, out.Check.ServiceID = def.ID, def.Name, def.Notes, def.ServiceID
	out.Check.Status, out.Check.Type = catalog.HealthCritical, def.Kind() // until its first result
	if def.Kind() != local.KindMaintenance {
		out.ChkType = &probe{CheckDefinition: *def}
	}
	return json.Marshal(out)
}

// removeOldCopies removes the copies of checks that are gone.
func (s *Store) removeOldCopies() error {
	all, err := filepath.Glob(filepath.Join(s.dir(local.PersistCheck), "*"+copySuffix))
	for _, path := range all {
		if s.owners[path] == "" {
			err = errors.Join(err, remove(path))
		}
	}
	return err
}
