package command

import (
	"fmt"
	"net/http"
)

// A verb that reads a record in order to change it must read where the record is written. Otherwise it would write old
// data back.

// readCurrent makes the verb's reads ignore -stale.
func (c *call) readCurrent() { c.api = c.api.Current("") }

// usePrimary is readCurrent for records that all datacenters share. It sends the verb's requests to the primary.
func (c *call) usePrimary() error {
	c.readCurrent()
	var status struct{ SourceDatacenter string }
	err := c.api.Get("/v1/acl/replication", nil, &status)
	if isStatus(err, http.StatusUnauthorized) { // ACLs are off
		err = c.api.Get("/v1/internal/config-replication", nil, &status)
	}
	// Consul lacks the second route, and an agent may block both. A secondary refuses what builds on an old replica.
	if err != nil && !notFound(err) && !isStatus(err, http.StatusForbidden) {
		return fmt.Errorf("Error finding the primary datacenter: %w", err)
	}
	c.api = c.api.Current(status.SourceDatacenter)
	return nil
}
