package doctor

import (
	"fmt"
	"slices"
	"strings"
)

var wanKeyRule = rule{"wan-key-differs", Warning, "A server of another datacenter is cut off by its gossip key, " +
	"as after a key rotation that one side has missed.", otherWANKeys, nil,
	"Get the new key with 'PROGRAM keyring -list-primary -local-only' in the datacenter that has rotated it. At a " +
		"server that has missed it, run 'PROGRAM keyring -install NEW' and 'PROGRAM keyring -use NEW', even if they " +
		"report the other datacenter as missed. Then run 'PROGRAM join -wan ADDRESS' with a server of the other " +
		"datacenter, and 'PROGRAM keyring -remove OLD'. If the token cannot be checked there, first stop each such " +
		"server, give it the file serf/remote.keyring of one that has the new key, and start it."}

// otherKeys calls f with each server that an agent reports as cut off by its key. The datacenter may be unknown.
func (c *cluster) otherKeys(f func(v *view, datacenter, address string)) {
	for _, v := range c.views {
		for server := range strings.SplitSeq(v.self.Stats["consul"]["wan_other_keys"], ",") {
			if datacenter, address, ok := strings.Cut(server, "="); ok {
				f(v, datacenter, address)
			}
		}
	}
}

func otherWANKeys(c *cluster) (out []string) {
	var told []string
	c.otherKeys(func(v *view, datacenter, address string) {
		if datacenter != "" {
			address += " in " + datacenter
		}
		if !slices.Contains(told, address) {
			told = append(told, address)
			out = append(out, fmt.Sprintf("%s and the server at %s use different gossip keys, so they cannot talk to each "+
				"other.", v.name(), address))
		}
	})
	return out
}

// unexplainedDatacenters leaves out those that wanKeyRule explains, so that the operator gets the remedy for the cause.
func unexplainedDatacenters(c *cluster) []string {
	found := slices.Clone(unreachableDatacenters(c))
	c.otherKeys(func(_ *view, datacenter, _ string) {
		found = slices.DeleteFunc(found, func(what string) bool {
			return strings.Contains(what, "datacenter "+datacenter+" is ") ||
				strings.Contains(what, "datacenter "+datacenter+" does not respond")
		})
	})
	return found
}
