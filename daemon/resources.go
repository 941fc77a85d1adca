package daemon

import (
	"os"

	"github.com/shirou/gopsutil/v4/disk"

	"concord/internal/descriptors"
	"concord/internal/telemetry"
)

// resources tells what an agent can run out of. It leaves out what the system does not tell.
func (r *reports) resources(set telemetry.Set) {
	set("runtime.max_files", "This agent's limit of open file descriptors.",
		float64(descriptors.Own().Limit))
	if dir, err := os.Open("/proc/self/fd"); err == nil {
		names, err := dir.Readdirnames(-1)
		dir.Close()
		if err == nil {
			set("runtime.open_files", "File descriptors that this agent has open.", float64(len(names)-1))
		}
	}
	if r.agent.cfg.DataDir == "" {
		return
	}
	if usage, err := disk.Usage(r.agent.cfg.DataDir); err == nil {
		set("disk.total_bytes", "Size of the file system with the data directory.", float64(usage.Total))
		set("disk.free_bytes", "Free bytes in the data directory's file system.", float64(usage.Free))
	}
}
