package daemon

import (
	"context"
	"os"
	"path/filepath"

	"github.com/shirou/gopsutil/v4/disk"

	"concord/agent/internal/telemetry"
	"concord/agent/node"
	"concord/agent/wire"
	"concord/internal/descriptors"
	"concord/internal/sys/durable"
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

// space tells how near a server is to refusing new data.
func (r *reports) space(ctx context.Context, set telemetry.Set) {
	var s *wire.Space
	if r.agent.runner.Call(ctx, func(n *node.Node) { s = n.Space() }) != nil || s == nil {
		return
	}
	set("disk.room_bytes", "Free bytes that this server has for new data, beyond its reserve and the room for compactions.",
		float64(s.Room()))
	set("disk.refusing_writes", "1 if the leader refuses writes that add data, because the servers' disks are full, else 0.",
		one(s.Refusing))
}

// makeRoom lets a server write its small files on a disk that another program has filled.
func (a *Agent) makeRoom() error {
	if a.cfg.Node.Server && a.cfg.DataDir != "" {
		if err := durable.CheckSystem(); err != nil {
			return err
		}
		a.cfg.Volume.MakeRoom(filepath.Join(a.cfg.DataDir, "server"))
	}
	return nil
}

// explainFullDisk says how much space a server needs that could not start without it.
func (a *Agent) explainFullDisk(err error) error {
	if a.cfg.Node.Server && a.cfg.DataDir != "" {
		return a.cfg.Volume.ExplainStart(filepath.Join(a.cfg.DataDir, "server"), err)
	}
	return err
}
