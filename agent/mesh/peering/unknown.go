package peering

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"concord/catalog"
)

// A deleted peering leaves no record, and a cluster that has lost its disks has none either. To tell the two apart, a
// cluster marks the IDs of its peerings, provided that it has never had one with another ID. Such a cluster cannot have
// deleted a peering that lacks its mark. Any other one may have: it was restored or recovered, or an earlier release has
// made peerings in it.

var errUnknown = errors.New("the other cluster does not know the peering: restore its snapshot, or use a new token")

// register is what a cluster knows about its peerings at one time.
type register struct {
	all     []*catalog.Peering
	cluster uint64
	marks   bool // every peering that the cluster has ever had bears its mark
}

func (k *Keeper) register(ctx context.Context) (*register, error) {
	a, err := k.ask(ctx, &catalog.PeeringsQuery{Secrets: true}, 0)
	if err != nil {
		return nil, err
	}
	r := &register{all: a.Value.([]*catalog.Peering), cluster: a.Epoch.Cluster}
	k.mu.Lock()
	defer k.mu.Unlock()
	neverHadAny, marked := a.Index <= 1, func(p *catalog.Peering) bool { return r.marked(p.ID) }
	r.marks = a.Epoch.Restore == 0 &&
		(neverHadAny || slices.ContainsFunc(r.all, marked) || a.Epoch.Known() && k.marking == r.cluster)
	if r.marks {
		k.marking = r.cluster
	}
	return r, nil
}

// randomPart is how many characters of an ID the mark leaves. The whole is still a UUID.
const randomPart = 24

func (r *register) mark(id string) string {
	return id[:randomPart] + fingerprint(fmt.Sprint(id[:randomPart], r.cluster))[:12]
}

func (r *register) marked(id string) bool { return len(id) > randomPart && r.mark(id) == id }

// absent is the response to a peer whose peering is not in the register.
func (r *register) absent(id string) *frame {
	if r.marks && !r.marked(id) {
		return &frame{Unknown: true, Elsewhere: true, Refused: errUnknown.Error()}
	}
	return &frame{Ended: true}
}

// newID draws the ID of a peering.
func (k *Keeper) newID(ctx context.Context) (string, error) {
	r, err := k.register(ctx)
	if err != nil || !r.marks {
		return uuid.NewString(), err
	}
	return r.mark(uuid.NewString()), nil
}
