package endpoint

import (
	"net/http"

	"concord/agent/api/call"
	"concord/agent/wire"
	"concord/catalog"
	"concord/swim/coordinate"
)

// withCoordinates refuses requests if this agent keeps no coordinates.
func withCoordinates(h handler) handler {
	return func(q *request) (any, error) {
		if q.api.cfg.DisableCoordinates {
			return nil, call.NewError(http.StatusUnauthorized, "Coordinate support disabled")
		}
		return h(q)
	}
}

// coordinateDatacenters responds with all datacenters, so it does not matter which one is asked.
func coordinateDatacenters(q *request) (any, error) {
	q.call.RemoteDC = ""
	r, err := q.procedure(&wire.CoordinateDatacenters{})
	if err != nil {
		return nil, err
	}
	return r.Maps, nil
}

func coordinateNodes(q *request) (any, error) {
	return q.coordinates(&catalog.CoordinatesQuery{})
}

func coordinateNode(q *request) (any, error) {
	list, err := q.coordinates(&catalog.CoordinateQuery{Node: q.Arg})
	if err == nil && len(list) == 0 {
		return nil, notFound("")
	}
	return list, err
}

// coordinates reads coordinates. If the request names a segment, it keeps only those.
func (q *request) coordinates(what catalog.Query) ([]*catalog.Coordinate, error) {
	v, err := q.call.Read(what)
	if err != nil {
		return nil, err
	}
	list := []*catalog.Coordinate{}
	for _, c := range v.([]*catalog.Coordinate) {
		if !q.has("segment") || c.Segment == q.Params.Get("segment") {
			list = append(list, c)
		}
	}
	return list, nil
}

// coordinateUpdate is the body of an update.
type coordinateUpdate struct {
	Datacenter, Node, Segment string
	Coord                     *struct {
		Vec                       []float64
		Error, Adjustment, Height float64
	}
	unusedToken
}

// updateCoordinate responds before the coordinate is written, because the servers write them in batches.
func updateCoordinate(q *request) (any, error) {
	var body coordinateUpdate
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	q.call.InDatacenter(body.Datacenter)
	refused := func(err error) error { return call.NewError(http.StatusInternalServerError, err.Error()) }
	if body.Coord == nil {
		return nil, refused(catalog.ErrCoordinate)
	}
	if len(body.Coord.Vec) != coordinate.Dimensions {
		return nil, refused(catalog.ErrDimensions)
	}
	c := &catalog.Coordinate{Node: body.Node, Segment: body.Segment}
	copy(c.Coord.Vec[:], body.Coord.Vec)
	c.Coord.Error, c.Coord.Adjustment, c.Coord.Height = body.Coord.Error, body.Coord.Adjustment, body.Coord.Height
	if err := c.Validate(); err != nil {
		return nil, refused(err)
	}
	return nil, call.ErrorOf(q.call.Send(&wire.Request{Procedure: &wire.CoordinateUpdate{Coordinate: c}}))
}

// near sorts the response by distance if the request asks for it: from a node, or from this agent's.
func (q *request) near(what catalog.Query) catalog.Query {
	node := q.Params.Get("near")
	if q.Params.Get("peer") != "" { // no distances to nodes of other clusters are known
		node = ""
	}
	switch node {
	case "":
		return what
	case "_agent":
		return &catalog.NearQuery{Query: what, Node: q.Node}
	default:
		return &catalog.NearQuery{Query: what, Node: node}
	}
}
