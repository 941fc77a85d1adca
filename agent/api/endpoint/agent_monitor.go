package endpoint

import (
	"io"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/api/call"
	"concord/agent/internal/logging"
)

// MaxMonitors is how many clients may follow the log at once, because each makes every entry more expensive.
const MaxMonitors = 16

// followLog sends the entries of the log to the client, until it goes.
func followLog(q *request) (any, error) {
	log, err := q.agent().Log(q.ctx())
	if err != nil {
		return nil, err
	}
	level, name := hclog.Info, q.Params.Get("loglevel")
	if name != "" {
		if level, err = logging.ParseLevel(name); err != nil {
			return nil, BadRequest("Unknown log level: %s", name)
		}
	}
	json, err := q.flag("logjson")
	if err != nil {
		return nil, err
	}
	select {
	case q.api.monitors <- struct{}{}:
	default:
		return nil, call.NewError(http.StatusTooManyRequests, "Too many clients are already streaming this agent's log")
	}
	return Download{Live: true, Write: func(w io.Writer) error {
		defer func() { <-q.api.monitors }()
		q.sendLog(w, log, level, json)
		return nil
	}}, nil
}

// drainTimeout is how long the last lines may take. By then a client that does not read has lost its connection.
const drainTimeout = 30 * time.Second

func (q *request) sendLog(w io.Writer, log hclog.Logger, level hclog.Level, json bool) {
	out := logging.NewOutlet(func(w io.Writer, lines int) {
		logging.New(hclog.Warn, json, w).Warn("agent: log lines were dropped here, because the client read too slowly",
			"lines", lines)
	})
	to := out.To(w)
	end := logging.Follow(log, level, json, to)
	_, _ = to.Write(nil) // the response begins before there is an entry
	q.whileAllowed()
	end()
	out.Close(drainTimeout)
}

// permissionAge is how long a client may follow the log after it lost the permission.
const permissionAge = 10 * time.Second

// whileAllowed waits until the client goes, or may not follow the log any more.
func (q *request) whileAllowed() {
	again := time.NewTicker(permissionAge)
	defer again.Stop()
	for {
		select {
		case <-q.ctx().Done():
			return
		case <-q.api.ctx.Done():
			return
		case <-again.C:
			if _, err := q.agent().Log(q.ctx()); err != nil {
				return
			}
		}
	}
}
