package httpapi

import (
	"io"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/klauspost/compress/gzhttp"

	"concord/internal/logging"
)

// maxMonitors is how many clients may follow the log at once, because each makes every entry more expensive.
const maxMonitors = 16

// followLog sends the entries of the log to the client, until it goes.
func followLog(q *request) (any, error) {
	log, err := q.agent().Log(q.r.Context())
	if err != nil {
		return nil, err
	}
	level, name := hclog.Info, q.params.Get("loglevel")
	if name != "" {
		if level, err = logging.ParseLevel(name); err != nil {
			return nil, badRequest("Unknown log level: %s", name)
		}
	}
	json, err := q.flag("logjson")
	if err != nil {
		return nil, err
	}
	select {
	case q.s.monitors <- struct{}{}:
		defer func() { <-q.s.monitors }()
	default:
		return nil, &status{http.StatusTooManyRequests, "Too many clients are already streaming this agent's log"}
	}
	q.w.Header().Set(gzhttp.HeaderNoCompression, "") // an entry must not wait until there is enough to compress
	w := flushingWriter{q.w, http.NewResponseController(q.w)}
	out := logging.NewOutlet(func(w io.Writer, lines int) {
		logging.New(hclog.Warn, json, w).Warn("agent: log lines were dropped here, because the client read too slowly",
			"lines", lines)
	})
	to := out.To(w)
	end := logging.Follow(log, level, json, to)
	_, _ = to.Write(nil) // the answer begins before there is an entry
	q.whileAllowed()
	end()
	out.Close(2 * clientTimeout) // by then a client that does not read has lost its connection
	return alreadyAnswered{}, nil
}

// permissionAge is how long a client may follow the log after it lost the permission.
const permissionAge = 10 * time.Second

// whileAllowed waits until the client goes, or may not follow the log any more.
func (q *request) whileAllowed() {
	again := time.NewTicker(permissionAge)
	defer again.Stop()
	for {
		select {
		case <-q.r.Context().Done():
			return
		case <-q.s.ctx.Done():
			return
		case <-again.C:
			if _, err := q.agent().Log(q.r.Context()); err != nil {
				return
			}
		}
	}
}

// flushingWriter sends each piece at once.
type flushingWriter struct {
	http.ResponseWriter
	control *http.ResponseController
}

func (l flushingWriter) Write(p []byte) (int, error) {
	n, err := l.ResponseWriter.Write(p)
	if err == nil {
		err = l.control.Flush()
	}
	return n, err
}
