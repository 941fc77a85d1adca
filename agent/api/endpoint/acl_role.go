package endpoint

import (
	"github.com/google/uuid"

	"concord/catalog"
)

func listRoles(q *request) (any, error) {
	id := q.Params.Get("policy")
	if id != "" {
		if err := checkID("role", id); err != nil {
			return nil, q.lookupError(err)
		}
	}
	return q.readGrants(&catalog.RolesQuery{Policy: id})
}

func readRole(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing role ID")
	}
	if err := checkID("role", q.Arg); err != nil {
		return nil, q.lookupError(err)
	}
	return lookup[catalog.Role](q.readGrants, &catalog.RolesQuery{ID: q.Arg}, "role")
}

func readRoleByName(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing role Name")
	}
	return lookup[catalog.Role](q.readGrants, &catalog.RolesQuery{Name: q.Arg}, "role")
}

// roleBody is a role as clients write it.
type roleBody struct {
	catalog.Role
	Hash readOnly
}

func writeRole(q *request) (any, error) {
	var body roleBody
	if err := q.decodeAs("Role decoding failed", MaxBody, &body); err != nil {
		return nil, err
	}
	r := body.Role
	if r.ID != "" && r.ID != q.Arg {
		return nil, BadRequest("Role ID in URL and payload do not match")
	}
	create := q.Arg == ""
	if r.ID = q.Arg; create {
		r.ID = uuid.NewString()
	} else if err := refuseOldCopy[catalog.Role](q, r.RaftIndex, &catalog.RolesQuery{ID: r.ID}); err != nil {
		return nil, err
	}
	return writeRecord[catalog.Role](q, &catalog.WriteRole{Role: r, Create: create})
}

func deleteRole(q *request) (any, error) {
	if q.Arg == "" {
		return nil, BadRequest("Missing role ID")
	}
	if err := checkID("role", q.Arg); err != nil {
		return nil, err
	}
	return q.removeRecord(&catalog.DeleteRole{ID: q.Arg}, "role")
}
