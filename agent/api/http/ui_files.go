package httpapi

import (
	"io/fs"
	"net/http"
	"os"
	"strings"

	"concord/agent/ui"
)

// serveUI serves the web UI, if there is one: the operator's files, or those of Concord. The program in the operator's
// first page decides what a path means that is no file.
func (s *Server) serveUI(w http.ResponseWriter, r *http.Request) bool {
	root, path := s.cfg.UIPath, r.URL.Path
	switch {
	case s.cfg.UIDir == "" && !s.cfg.UI:
		return false
	case path == "/":
		w.Header().Del("Location") // one from the configuration
		http.Redirect(w, r, root, http.StatusMovedPermanently)
		return true
	case path+"/" == root:
		http.Redirect(w, r, root, http.StatusTemporaryRedirect)
		return true
	case !strings.HasPrefix(path, root):
		return false
	case s.cfg.UIDir == "":
		now := s.reloaded.Load()
		metrics := now.MetricsProvider == "prometheus" && now.Metrics.BaseURL != ""
		ui.Serve(w, r, root, ui.Settings{Datacenter: s.cfg.Datacenter, ACLs: s.cfg.ACLs, Metrics: metrics,
			Dashboards: now.Dashboards})
		return true
	}
	files := os.DirFS(s.cfg.UIDir)
	name := strings.TrimPrefix(path, root)
	if info, err := fs.Stat(files, name); err != nil || info.IsDir() {
		name = "index.html"
	}
	http.ServeFileFS(w, r, files, name)
	return true
}
