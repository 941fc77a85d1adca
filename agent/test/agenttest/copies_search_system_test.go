//go:build system

package agenttest

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/store/pebblestore"
)

// search looks for marked secrets at agents, and collects where it finds them.
type search struct {
	w     *World
	marks map[string]string // by what the threat model calls them
	// arguments fill the parts of paths with that name. parameters has further values for the parameters of routes.
	arguments, parameters map[string][]string
	// reads are the requests that return something although they are no GETs: a place, a method, a path, a body and
	// headers.
	reads [][]string

	found    map[sighting]bool
	answered map[string]bool // by GET route: whether it has ever succeeded
}

// sighting is a secret in a place.
type sighting struct{ secret, datacenter, place string }

var base64Text = regexp.MustCompile(`[A-Za-z0-9+/]{24,}={0,2}`)

// in looks at some bytes, and at what they have in gzip or base64.
func (s *search) in(datacenter, place string, data []byte) {
	if unzip, err := gzip.NewReader(bytes.NewReader(data)); err == nil {
		data, _ = io.ReadAll(unzip)
	}
	for secret, mark := range s.marks {
		if bytes.Contains(data, []byte(mark)) {
			s.found[sighting{secret, datacenter, place}] = true
		}
	}
	if strings.HasPrefix(place, "server/") { // large, and binary
		return
	}
	for _, text := range base64Text.FindAll(data, -1) {
		if decoded, err := base64.StdEncoding.AppendDecode(nil, text); err == nil {
			s.in(datacenter, place, decoded)
		}
	}
}

// operation is the description of a route in OpenAPI.
type operation struct{ Parameters []struct{ Name, In string } }

// variants are the URLs of a route: with each argument, and with no parameter or one.
func (s *search) variants(route string, o operation) (all []string) {
	paths, queries := []string{route}, []string{""}
	for _, p := range o.Parameters {
		switch p.In {
		case "path":
			require.Contains(s.w, s.arguments, p.Name, "%s needs an argument for the search", route)
			var filled []string
			for _, path := range paths {
				for _, value := range s.arguments[p.Name] {
					filled = append(filled, strings.Replace(path, "{"+p.Name+"}", value, 1))
				}
			}
			paths = filled
		case "query":
			queries = append(queries, "?"+p.Name)
			for _, value := range s.parameters[p.Name] {
				queries = append(queries, "?"+p.Name+"="+value)
			}
		}
	}
	for _, path := range paths {
		for _, query := range queries {
			all = append(all, path+query)
		}
	}
	return all
}

// routes asks all GET routes of the route table: with the management token, without a token, and with a revoked one.
// The place of a route is the beginning of its path.
func (s *search) routes(datacenter string, a *Agent, revoked string) {
	for route, methods := range get[struct {
		Paths map[string]map[string]operation
	}](a, "/v1/openapi.json").Paths {
		o, ok := methods["get"]
		if !ok {
			continue
		}
		place := strings.Join(strings.SplitN(route, "/", 4)[:3], "/")
		for _, path := range s.variants(route, o) {
			status, text := a.fetch(path, RootToken)
			s.answered[route] = s.answered[route] || status == http.StatusOK
			s.in(datacenter, place, text)
			for _, token := range []string{"", revoked} {
				_, text = a.fetch(path, token)
				s.in(datacenter, place+" without a valid token", text)
			}
		}
	}
	for _, r := range s.reads {
		s.in(datacenter, r[0], []byte(a.Do(time.Minute, r[1], r[2], r[3], r[4:]...).Body))
	}
}

// unanswered are the GET routes that the search has never got to see.
func (s *search) unanswered() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.answered)), func(route string) bool { return s.answered[route] })
}

func (a *Agent) auditFile() string { return a.DataDir + "-audit.json" }

const stateFiles, replacedFiles = "server/state/[0-9]*", "server/replaced"

// files looks at the logs and the data directory, which is as kill -9 would leave it. The place of a file is its row in
// docs/data-directory.md, if it has one. The files of the state and of its copies are compressed, and are left to state.
func (s *search) files(datacenter string, a *Agent) {
	synctest.Wait()
	read := func(path string) []byte {
		data, err := os.ReadFile(path)
		require.NoError(s.w, err)
		return data
	}
	s.in(datacenter, "agent log", []byte(a.Log()))
	s.in(datacenter, "audit log", read(a.auditFile()))
	for _, file := range a.files() {
		place := file
		if i := slices.IndexFunc(dataFiles, func(d dataFile) bool { return d.matches(file) }); i >= 0 {
			place = dataFiles[i].pattern
		}
		if place != stateFiles && place != replacedFiles {
			s.in(datacenter, strings.TrimSuffix(place, "/*.log"), read(filepath.Join(a.DataDir, file)))
		}
	}
}

// state looks at the rows of a stopped server's state. Whether its files still have a deleted row depends on when they
// were compacted, so the threat model assumes that they do.
func (s *search) state(datacenter string, a *Agent) {
	dirs, err := filepath.Glob(filepath.Join(a.DataDir, stateFiles))
	require.NoError(s.w, err)
	require.Len(s.w, dirs, 1)
	st, err := pebblestore.Open(dirs[0], pebblestore.Options{})
	require.NoError(s.w, err)
	s.rows(datacenter, "server/state", st)
	dirs, err = filepath.Glob(filepath.Join(a.DataDir, replacedFiles, "*"))
	require.NoError(s.w, err)
	for _, dir := range dirs {
		st, err := pebblestore.OpenReadOnly(dir, pebblestore.Options{})
		require.NoError(s.w, err)
		s.rows(datacenter, replacedFiles, st)
	}
}

func (s *search) rows(datacenter, place string, st pebblestore.Store) {
	defer st.Close()
	require.NoError(s.w, st.Scan([]byte{0}, []byte{0xff, 0xff}, func(k, v []byte) bool {
		s.in(datacenter, place, slices.Concat(k, v))
		return true
	}))
}
