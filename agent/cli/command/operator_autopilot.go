package command

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"text/template"

	"concord/agent/cli/client"
)

// autopilotServer is autopilot's knowledge of a server.
type autopilotServer struct {
	ID, Name, Address, Version, Status, NodeType, NodeStatus, LastContact string
	Healthy                                                               bool
	LastTerm, LastIndex                                                   uint64
	Meta                                                                  map[string]string
}

// autopilotText shows the state as Consul does.
var autopilotText = template.Must(template.New("").Parse(`Healthy:                      {{.Healthy}}
Failure Tolerance:            {{.FailureTolerance}}
Optimistic Failure Tolerance: {{.OptimisticFailureTolerance}}
Leader:                       {{.Leader}}
Voters:
{{- range .Voters}}
   {{.}}
{{- end}}
Servers:
{{- range .Ordered}}
   {{.ID}}
      Name:            {{.Name}}
      Address:         {{.Address}}
      Version:         {{.Version}}
      Status:          {{.Status}}
      Node Type:       {{.NodeType}}
      Node Status:     {{.NodeStatus}}
      Healthy:         {{.Healthy}}
      Last Contact:    {{.LastContact}}
      Last Term:       {{.LastTerm}}
      Last Index:      {{.LastIndex}}
      Meta
{{- range $k, $v := .Meta}}
         {{printf "%q: %q" $k $v}}
{{- end}}
{{- end}}
`))

func autopilotState(fs *flag.FlagSet) func(*call) error {
	format := fs.String("format", "pretty", "Output format: pretty or json.")
	return func(c *call) error {
		if *format != "pretty" && *format != "json" {
			return badUsage("Unknown format: %s", *format)
		}
		out, err := c.api.Do(http.MethodGet, "/v1/operator/autopilot/state", nil, nil)
		var bad *client.StatusError
		if errors.As(err, &bad) && bad.Code == http.StatusTooManyRequests {
			err = nil // the answer is there: a server is unhealthy
		}
		if err != nil {
			return fmt.Errorf("Error querying Autopilot state: %w", err)
		}
		var b bytes.Buffer
		if *format == "json" {
			if err := json.Indent(&b, out, "", "   "); err != nil {
				return fmt.Errorf("Error decoding Autopilot state: %w", err)
			}
			c.outputJSON(b.String())
			return nil
		}
		var state struct {
			Healthy                                      bool
			FailureTolerance, OptimisticFailureTolerance int
			Leader                                       string
			Voters                                       []string
			Servers                                      map[string]autopilotServer
			Ordered                                      []autopilotServer `json:"-"`
		}
		if err := json.Unmarshal(out, &state); err != nil {
			return fmt.Errorf("Error decoding Autopilot state: %w", err)
		}
		state.Ordered = slices.SortedFunc(maps.Values(state.Servers), func(a, b autopilotServer) int { return strings.Compare(a.ID, b.ID) })
		if err := autopilotText.Execute(&b, &state); err != nil {
			return err
		}
		c.ui.Output(b.String())
		return nil
	}
}
