package swim

// hasTags reports whether the claim has the tags of its incarnation. Gossiped suspicions and failures do not.
func hasTags(u *Update) bool { return u.State == StateAlive || u.Tags != nil }

func isLive(u *Update) bool { return u.State == StateAlive || u.State == StateSuspect }

// claimIn returns the first claim about a member, or nil.
func claimIn(claims []*Update, name string) *Update {
	for _, u := range claims {
		if u.Name == name && name != "" {
			return u
		}
	}
	return nil
}

// gossiped returns the claim as gossip carries it. To stay small, a suspicion or a failure has no tags.
func gossiped(c *Update) *Update {
	if c.State != StateSuspect && c.State != StateDead {
		return c
	}
	return withTags(c, nil)
}

// withTags returns the claim with the given tags.
func withTags(c *Update, tags map[string]string) *Update {
	if c.Tags == nil && tags == nil {
		return c
	}
	other := *c
	other.Tags = tags
	return &other
}

// clean returns the claim without fields that do not belong to its state.
func clean(u *Update) *Update {
	age, prune := u.Age, u.Prune && u.State == StateLeft
	if u.State < StateDead {
		age = 0
	}
	if age == u.Age && prune == u.Prune {
		return u
	}
	c := *u
	c.Age, c.Prune = age, prune
	return &c
}
