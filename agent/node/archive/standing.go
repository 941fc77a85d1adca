package archive

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/wire"
)

// Options are the caller's decisions about a restore.
type Options struct {
	// Overwrite names the cluster whose data may be replaced by the snapshot of another cluster.
	Overwrite string
	// ReviveTokens makes revoked tokens valid again.
	ReviveTokens bool
	// AllowNoCopy goes on if no server can keep a copy of the replaced state.
	AllowNoCopy bool
	// Caller is the fingerprint of the token that restores.
	Caller string
	// Undoes is the index of the restore whose copy this state is; 0: it is a backup.
	Undoes uint64
}

// Refusal says why a restore has not begun, and how the caller can go on.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// askStanding finds out what the restore would replace. A leader that cannot tell may have data.
func (s *State) askStanding(ctx context.Context, c Cluster) error {
	resp := persist(ctx, c, &wire.Request{Procedure: &wire.AskStanding{}})
	if resp.Why() == wire.ReasonNeedsUpgrade {
		id, err := clusterOf(ctx, c)
		s.standing = &wire.Standing{Cluster: id, Data: "a leader of an earlier release, which cannot tell whether it has data"}
		return err
	}
	if resp.Code != wire.OK || resp.Reply == nil || resp.Reply.Standing == nil {
		return &RequestError{resp}
	}
	s.standing = resp.Reply.Standing
	return nil
}

// continued tells whether the cluster has saved the archive, or has recovered the cluster that did.
func (s *State) continued() bool {
	return clusterid.ID(s.standing.Cluster).Continues(clusterid.ID(s.Cluster))
}

func (s *State) own() bool {
	return clusterid.ID(s.standing.Cluster).Owns(clusterid.ID(s.Cluster), s.standing.Formers)
}

// admit returns a Refusal, unless the archive may replace the state.
func (s *State) admit(ctx context.Context, c Cluster) error {
	st := s.standing
	name := clusterid.ID(st.Cluster).Name()
	here := describeCluster(st.Cluster, st.Datacenter)
	switch {
	case s.Overwrite != "" && s.Overwrite != st.Cluster && s.Overwrite != name:
		return Refusal(fmt.Sprintf("Nothing was changed: the cluster to overwrite is %.128q, but this is %s",
			s.Overwrite, here))
	case st.Data == "":
		return nil
	case s.Overwrite == "" && !s.own():
		return Refusal(fmt.Sprintf("Nothing was changed: the snapshot is of %s. This is %s, and it has %s. Check the "+
			"address and the file. To replace this cluster's data, pass -overwrite=%[4]s to 'concord snapshot restore', "+
			"or ?overwrite=%[4]s to the API", describeCluster(s.Cluster, s.l.agents.datacenter), here, st.Data, name))
	case s.AllowNoCopy:
		return nil
	}
	return tryCopy(ctx, c)
}

// describeCluster quotes, because anybody can write an archive.
func describeCluster(id, datacenter string) string {
	text := fmt.Sprintf("the cluster %.128q", id)
	if id == "" {
		text = "a cluster without an ID, such as Consul"
	}
	if datacenter != "" {
		text += fmt.Sprintf(" (datacenter %.128q)", datacenter)
	}
	return text
}

// SavedAt is when the archive was saved, by the end of its ID; the zero time: the ID does not tell.
func (m *Meta) SavedAt() time.Time {
	parts := strings.Split(m.ID, "-")
	millis, err := strconv.ParseInt(parts[len(parts)-1], 10, 64)
	if at := time.UnixMilli(millis).UTC(); err == nil && len(parts) == 3 && at.Year() < 10_000 {
		return at
	}
	return time.Time{}
}

// datacenter is where the restored tokens count.
func (s *State) datacenter() string { return cmp.Or(s.standing.Datacenter, s.l.agents.datacenter) }
