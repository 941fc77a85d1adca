// Package ui is the web UI that every agent serves: pages in plain JavaScript, which the browser runs as they are.
// There is no framework and no build, so people who only have Go can change it, and no packages need updates.
//
// A page names the reads that it shows, which one stream follows (/v1/stream), and a function that draws them. That
// runs after each change and changes nothing itself. A redraw only touches elements that differ, so the focus and the
// selection stay. The state of a page is in the fragment of its address, because proxies change paths. Programs choose
// many texts that a page shows, and the page has the tokens of operators. So texts become text nodes, never HTML.
//
// A form is drawn from the draft of its address (drafts.js, form.js), and saved from that draft. Every kind of record
// (kinds.js) is saved and deleted by one path (save.js), which refuses to replace what the user has not seen.
package ui

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"encoding/json"
	"html"
	"mime"
	"net/http"
	"path"
	"strings"
	"time"
)

//go:embed *.html *.css *.js *.svg pages
var files embed.FS

// policy lets a browser run the files of this package and nothing else. No text can become a part of a page as HTML,
// because the browser refuses all ways to do that ("trusted types").
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// Settings are what the pages know from the configuration.
type Settings struct {
	Path       string            `json:"path"` // at which the agent serves the UI
	Datacenter string            `json:"datacenter"`
	ACLs       bool              `json:"acls"`       // requests need permissions
	Metrics    bool              `json:"metrics"`    // there is a Prometheus behind the proxy for metrics
	Dashboards map[string]string `json:"dashboards"` // templates of links for each service, by their names
}

// Serve answers with a file of the UI. The UI is at root, which ends in a slash. The path of the request is below it.
func Serve(w http.ResponseWriter, r *http.Request, root string, settings Settings) {
	name := strings.TrimPrefix(r.URL.Path, root)
	if name == "" {
		name = "index.html"
	}
	text, err := files.ReadFile(name)
	if name == "index.html" {
		settings.Path = root
		text = withSettings(text, settings)
	}
	if err != nil {
		http.Redirect(w, r, root+"#/"+place(strings.TrimPrefix(r.URL.EscapedPath(), root)), http.StatusFound)
		return
	}
	sum := sha256.Sum256(text)
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	// The tag is a weak one, because the text may go out compressed (RFC 9110, section 8.8.3.3).
	h.Set("Cache-Control", "no-cache") // a browser asks whether its copy is still good
	h.Set("ETag", `W/"`+base64.RawURLEncoding.EncodeToString(sum[:12])+`"`)
	h.Set("Content-Type", mime.TypeByExtension(path.Ext(name)))
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(text))
}

// withSettings puts the settings into the first page, which saves a browser the time to ask for them.
func withSettings(page []byte, settings Settings) []byte {
	text, err := json.Marshal(settings)
	if err != nil { // a struct of texts and flags
		panic(err)
	}
	return bytes.Replace(page, []byte(`content="{}"`), []byte(`content="`+html.EscapeString(string(text))+`"`), 1)
}

// place translates an address of Consul's UI, such as dc1/services/web/instances. Those are in bookmarks and alerts.
func place(address string) string {
	parts := strings.Split(address, "/")
	if len(parts) < 2 {
		return address
	}
	switch parts[1] {
	case "services", "nodes":
		return strings.Join(parts[:min(3, len(parts))], "/")
	case "kv":
		return strings.TrimSuffix(address, "/edit")
	case "acls":
		return parts[0] + "/access"
	}
	return address
}
