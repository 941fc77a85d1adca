package checks

import (
	"context"
	"fmt"
	"strings"
	"time"

	"concord/agent/node/local"
	"concord/catalog"
	"concord/internal/sys/subprocess"
)

// outputGrace is how long to wait for the output after a script has ended, because a process in the background may hold
// it open.
const outputGrace = time.Second

// scriptProbe runs a program without a shell
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#script-checks).
type scriptProbe struct{ def *local.CheckDefinition }

func newScript(def *local.CheckDefinition, _ *Config) probe { return scriptProbe{def} }

func (p scriptProbe) run(ctx context.Context) (status, output string) {
	out := subprocess.Tail{Max: p.def.OutputMaxSize}
	cmd := subprocess.Command(ctx, outputGrace, p.def.Args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run() // a service that the script has restarted in the background goes on
	switch {
	case ctx.Err() != nil:
		return catalog.HealthCritical, timedOut(p.def, &out)
	case cmd.ProcessState == nil: // it did not start
		return catalog.HealthCritical, err.Error()
	}
	return exitStatus(cmd.ProcessState.ExitCode()), captured(&out)
}

// exitStatus is the state that a program's exit code stands for.
func exitStatus(code int) string {
	switch code {
	case 0:
		return catalog.HealthPassing
	case 1:
		return catalog.HealthWarning
	}
	return catalog.HealthCritical
}

// captured is what a program wrote. If that was too much, it says so and has the end.
func captured(out *subprocess.Tail) string {
	text := strings.ToValidUTF8(string(out.Kept), "\uFFFD")
	if out.Total <= len(out.Kept) {
		return text
	}
	return fmt.Sprintf("Captured %d of %d bytes\n...\n%s", len(out.Kept), out.Total, text)
}

func timedOut(def *local.CheckDefinition, out *subprocess.Tail) string {
	text := fmt.Sprintf("Timed out (%v) running check", def.RunTimeout())
	if out.Total > 0 {
		text += "\n\n" + captured(out)
	}
	return text
}
