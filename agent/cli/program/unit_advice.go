package program

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/go-hclog"

	"concord/agent/config"
	"concord/agent/daemon/admission"
	"concord/agent/internal/nesting"
	"concord/swim"
)

// This file tells the operator what a unit decides in place of the configuration.

// instanceNode is the environment variable that the unit concord@ passes as -node.
const instanceNode = "CONCORD_NODE"

// logOverrides names each setting of a file that a flag overrides.
func logOverrides(rt config.Runtime, log hclog.Logger) {
	image := os.Getenv(containerFolder)
	for _, o := range rt.Overrides() {
		if image != "" && strings.HasPrefix(o.Place, filepath.Join(image, imageDefaults)) {
			continue
		}
		log.Warn("agent: a flag overrides a setting of the configuration", "key", o.Key, "file", o.Place, "flag", o.Flag)
		if o.Key == "node_name" {
			logHowToRename(rt, log)
		}
	}
}

// logHowToRename corrects the usual advice, to set node_name, for an instance of concord@.
func logHowToRename(rt config.Runtime, log hclog.Logger) {
	if os.Getenv(instanceNode) == rt.Agent.Node.Name {
		log.Warn("agent: the unit concord@ ignores node_name: to rename this node, add Environment=" + instanceNode +
			"=NAME to its [Service] with 'systemctl edit', and restart it")
	}
}

// logNested qualifies all remedies that say to move or empty the data directory.
func logNested(rt config.Runtime, log hclog.Logger, level hclog.Level) {
	if others := nesting.Inside(rt.Agent.DataDir); len(others) > 0 {
		log.Log(level, "agent: the data directory also has the data of other agents: if you have to move or empty it, "+
			nesting.Advice, "others", others)
	}
}

// adviseOnFailure adds to the remedy of the error that has ended an agent.
func adviseOnFailure(rt config.Runtime, log hclog.Logger, err error) {
	if errors.As(err, new(*swim.SameNameError)) || errors.Is(err, admission.ErrTaken) {
		logHowToRename(rt, log)
		return
	}
	logNested(rt, log, hclog.Warn)
}
