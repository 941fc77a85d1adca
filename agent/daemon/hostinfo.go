package daemon

import (
	"cmp"
	"context"
	"time"

	"github.com/shirou/gopsutil/v4/cpu"
	"github.com/shirou/gopsutil/v4/disk"
	system "github.com/shirou/gopsutil/v4/host"
	"github.com/shirou/gopsutil/v4/mem"
)

// hostInfo is the body of /v1/agent/host. Each part has the names of gopsutil, as in Consul.
type hostInfo struct {
	Memory         *mem.VirtualMemoryStat
	CPU            []cpu.InfoStat
	Host           *system.InfoStat
	Disk           *disk.UsageStat // that has the data
	CollectionTime int64           // in nanoseconds since 1970
	Errors         []string
}

// Host describes the machine. What cannot be found out is null, and Errors says why.
func (a *Agent) Host(ctx context.Context) any {
	m := hostInfo{CollectionTime: time.Now().UnixNano()}
	note := func(err error) {
		if err != nil {
			m.Errors = append(m.Errors, err.Error())
		}
	}
	var err error
	m.Memory, err = mem.VirtualMemoryWithContext(ctx)
	note(err)
	m.CPU, err = cpu.InfoWithContext(ctx)
	note(err)
	m.Host, err = system.InfoWithContext(ctx)
	note(err)
	m.Disk, err = disk.UsageWithContext(ctx, cmp.Or(a.cfg.DataDir, "/"))
	note(err)
	return m
}
