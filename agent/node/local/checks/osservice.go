package checks

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/dbus"

	"concord/agent/node/local"
	"concord/catalog"
)

// osServiceProbe asks the system for the state of one of its services.
type osServiceProbe struct {
	unit  string
	state func(ctx context.Context, unit string) (string, error)
}

// unitTypes are the suffixes of systemd's units. As for systemctl, each other name is that of a service.
var unitTypes = []string{".service", ".socket", ".target", ".device", ".mount", ".automount", ".swap", ".timer", ".path", ".slice",
	".scope"}

func newOSService(def *local.CheckDefinition, cfg *Config) probe {
	unit := def.OSService
	if !slices.Contains(unitTypes, path.Ext(unit)) {
		unit += ".service"
	}
	return &osServiceProbe{unit, cfg.UnitState}
}

func (p *osServiceProbe) run(ctx context.Context) (status, output string) {
	state, err := p.state(ctx, p.unit)
	if err != nil {
		return catalog.HealthCritical, err.Error()
	}
	status = catalog.HealthCritical
	switch state {
	case "active":
		status = catalog.HealthPassing
	case "activating", "reloading", "refreshing":
		status = catalog.HealthWarning
	}
	return status, fmt.Sprintf("Service %s is %s", p.unit, state)
}

// systemdState asks systemd for the state of a unit.
func systemdState(ctx context.Context, unit string) (string, error) {
	conn, err := dbus.NewSystemConnectionContext(ctx)
	if err != nil {
		return "", fmt.Errorf("systemd does not answer on the system's D-Bus: %w", err)
	}
	defer conn.Close()
	units, err := conn.ListUnitsByNamesContext(ctx, []string{unit})
	if err != nil {
		return "", fmt.Errorf("systemd does not tell the state of %s: %w", unit, err)
	}
	if len(units) == 0 || units[0].LoadState == "not-found" {
		return "", fmt.Errorf("systemd knows no unit %s", unit)
	}
	return stateOf(units[0]), nil
}

// stateOf tells a unit that waits for its restart after a crash from a unit that starts. systemd calls both activating.
func stateOf(unit dbus.UnitStatus) string {
	if strings.HasPrefix(unit.SubState, "auto-restart") {
		return unit.ActiveState + " (" + unit.SubState + ")"
	}
	return unit.ActiveState
}
