package raft

import "slices"

func (c Configuration) clone() Configuration {
	c.Servers = slices.Clone(c.Servers)
	return c
}

// detach returns entries that share no memory with the given entries, unless Config.ShareEntries is set.
func (c *Config) detach(entries []Entry) []Entry {
	if c.ShareEntries {
		return entries
	}
	entries = slices.Clone(entries)
	for i := range entries {
		e := &entries[i]
		if e.Data = slices.Clone(e.Data); e.Config != nil {
			e.Config = new(e.Config.clone())
		}
	}
	return entries
}
