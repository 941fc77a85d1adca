// Package duty has the work that the leader of a cluster does without a request. It expires records, reconciles the
// catalog with gossip, replicates from the primary datacenter, and writes the records that a new cluster needs.
//
// Each duty is a small state machine without I/O. It sees its server through [Server], and only a [Leadership] lets it
// propose a command. A duty that waits for a response gets the Leadership again only if its term has lasted, so a
// former leader never acts on what it read while it led.
//
// A duty's memory does not pass to the next leader, so Lead rebuilds it from the catalog and from gossip. [Set] has all
// duties, and passes the server's events on to them.
package duty
