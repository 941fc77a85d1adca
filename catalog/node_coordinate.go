package catalog

import (
	"errors"
	"fmt"
	"strings"

	"concord/catalog/acl"
	"concord/internal/field"
	"concord/swim/coordinate"
)

// MaxCoordinates is the most updates in one UpdateCoordinates.
const MaxCoordinates = 128

// Coordinate is the place of a node in the space of network coordinates (/v1/coordinate/nodes).
type Coordinate struct {
	Node      string
	Segment   string // of the pool; "" for all that agents of this release send, which know no segments
	Coord     coordinate.Coordinate
	RaftIndex `json:"-"`
}

func (p *Coordinate) Fields(c *field.Coder) {
	c.String(&p.Node)
	c.String(&p.Segment)
	c.Floats(p.Coord.Vec[:])
	c.Float(&p.Coord.Error)
	c.Float(&p.Coord.Adjustment)
	c.Float(&p.Coord.Height)
	p.indexes(c)
}

// DatacenterMap has the places of a datacenter's servers in the space of the WAN pool (/v1/coordinate/datacenters).
type DatacenterMap struct {
	Datacenter  string
	AreaID      string
	Coordinates []Coordinate
}

func (m *DatacenterMap) Fields(c *field.Coder) {
	c.String(&m.Datacenter)
	c.String(&m.AreaID)
	field.List(c, &m.Coordinates, field.Value)
}

var (
	// ErrCoordinate and ErrDimensions have Consul's texts.
	ErrCoordinate  = errors.New("invalid coordinate")
	ErrDimensions  = errors.New("incompatible coordinate")
	ErrCoordinates = fmt.Errorf("Too many coordinates: the limit is %d", MaxCoordinates)
)

// Validate tells why an update would be refused; nil if it would not.
func (c *Coordinate) Validate() error {
	switch {
	case c.Node == "":
		return ErrNoNode
	case c.Coord.Validate() != nil:
		return ErrCoordinate
	}
	return nil
}

// UpdateCoordinates replaces the coordinates of nodes. It ignores missing nodes, which may have been deregistered
// meanwhile.
type UpdateCoordinates struct{ Updates []Coordinate }

func (u *UpdateCoordinates) Fields(c *field.Coder) { field.List(c, &u.Updates, field.Value) }

func (c *UpdateCoordinates) validate() error {
	if len(c.Updates) > MaxCoordinates {
		return ErrCoordinates
	}
	for i := range c.Updates {
		if err := c.Updates[i].Validate(); err != nil {
			return err
		}
	}
	return nil
}

func (*UpdateCoordinates) prepare() error { return nil }

func (*UpdateCoordinates) home() Home { return HomeHere }

func (c *UpdateCoordinates) permit(a *applier, by *Rights) error {
	for i := range c.Updates {
		if err := a.permitOnNode(by, acl.Node, c.Updates[i].Node); err != nil {
			return err
		}
	}
	return nil
}

func (c *UpdateCoordinates) apply(a *applier) Result {
	for _, u := range c.Updates {
		part := fold(u.Node)
		n := a.node(part)
		if n == nil {
			continue
		}
		k := key(tableCoordinates, part, u.Segment)
		old := find[Coordinate](&a.reader, k)
		u.Node, u.RaftIndex = n.Node, RaftIndex{CreateIndex: a.index, ModifyIndex: a.index}
		if old != nil {
			if sameBody(encode(&u), encode(old)) {
				continue
			}
			u.CreateIndex = old.CreateIndex
		}
		a.setRecord(k, &u)
		a.touch(Topic{Kind: TopicCoordinates})
		a.touch(topicCoordinate(n.Node))
	}
	return Result{OK: true}
}

// deleteCoordinates removes the coordinates of a node together with the node.
func (a *applier) deleteCoordinates(n *Node) {
	if !a.deleteAll(key(tableCoordinates, fold(n.Node))) {
		return
	}
	a.touch(Topic{Kind: TopicCoordinates})
	a.touch(topicCoordinate(n.Node))
	a.retire(topicCoordinate(n.Node))
}

// CoordinatesQuery lists the coordinates of all nodes by name: []*Coordinate.
type CoordinatesQuery struct{}

func (*CoordinatesQuery) Fields(*field.Coder) {}

func (*CoordinatesQuery) topics() []Topic               { return []Topic{{Kind: TopicCoordinates}} }
func (*CoordinatesQuery) effort() Effort                { return Kept }
func (*CoordinatesQuery) redact(s *redactor, v any) any { return s.coordinates(v.([]*Coordinate)) }

func (q *CoordinatesQuery) run(r *reader) Answer {
	return r.answer(q, r.coordinates(key(tableCoordinates)))
}

// CoordinateQuery lists the coordinates of one node, one for each segment: []*Coordinate.
type CoordinateQuery struct{ Node string }

func (q *CoordinateQuery) Fields(c *field.Coder) { c.String(&q.Node) }

func (q *CoordinateQuery) topics() []Topic { return []Topic{topicCoordinate(q.Node)} }
func (*CoordinateQuery) effort() Effort    { return Kept }

func (q *CoordinateQuery) redact(s *redactor, v any) any {
	return s.demand(v, acl.Node, acl.Read, q.Node)
}

func (q *CoordinateQuery) run(r *reader) Answer {
	return r.answer(q, r.coordinates(key(tableCoordinates, fold(q.Node))))
}

func (r *reader) coordinates(prefix []byte) []*Coordinate {
	return allRecords[Coordinate](r, prefix)
}

func (r *reader) coordinate(node string) *Coordinate {
	return find[Coordinate](r, key(tableCoordinates, fold(node)))
}

func topicCoordinate(node string) Topic {
	return Topic{Kind: TopicCoordinate, Name: strings.ToLower(node)}
}

func (s *redactor) coordinates(list []*Coordinate) []*Coordinate {
	return visible(list, func(c *Coordinate) bool { return s.read(acl.Node, c.Node) })
}
