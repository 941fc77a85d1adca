package command

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// ports writes ports.json: whether this machine reaches the addresses that an agent tells to other agents. It tries no
// others, because the other programs of a host are not its business.
func (d *capture) ports(ctx context.Context, of place) error {
	var self struct {
		Config      struct{ Server bool }
		DebugConfig struct{ RPCAdvertiseAddr, SerfAdvertiseAddrLAN, SerfAdvertiseAddrWAN string }
	}
	if err := of.api.Get("/v1/agent/self", nil, &self); err != nil {
		return err
	}
	told := map[string]string{"serf_lan": self.DebugConfig.SerfAdvertiseAddrLAN}
	if self.Config.Server {
		told["server"], told["serf_wan"] = self.DebugConfig.RPCAdvertiseAddr, self.DebugConfig.SerfAdvertiseAddrWAN
	}
	ctx, cancel := context.WithTimeout(ctx, portTimeout)
	defer cancel()
	type tried struct{ Address, State string }
	all := map[string]*tried{}
	var trying sync.WaitGroup
	for name, url := range told {
		if address, ok := strings.CutPrefix(url, "tcp://"); ok {
			one := &tried{Address: address}
			all[name] = one
			trying.Go(func() { one.State = portState(ctx, address) })
		}
	}
	trying.Wait()
	text, err := json.MarshalIndent(all, "", "  ")
	if err == nil {
		err = os.MkdirAll(filepath.Join(d.dir, of.folder), 0o700)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(d.dir, of.folder, "ports.json"), text, 0o600)
}
