package catalog

// A check shows the tags of its service. It stores a copy of short ones, which spares lists of checks a lookup for
// each. A copy of long ones would let a registration write its tags times its checks. Such a check stores nil, which no
// service's tags are, and shares those of the service when it is read.

// sinceSharedTags is the format level from which checks store no copy of long tags.
const sinceSharedTags = SinceReplacements

// maxCopiedTags bounds a check's copy in bytes, with tagOverhead for each tag. Both decide what servers store, so
// other values need a new format level.
const (
	maxCopiedTags = 1 << 10
	tagOverhead   = 16
)

func (s *NodeService) hasLongTags() bool {
	size := 0
	for _, tag := range s.Tags {
		if size += tagOverhead + len(tag); size > maxCopiedTags {
			return true
		}
	}
	return false
}

// storedTags returns the ServiceTags that a check of s stores.
func (a *applier) storedTags(s *NodeService) []string {
	if a.format >= sinceSharedTags && s.hasLongTags() {
		return nil
	}
	return s.Tags
}

// shareTags completes a check that was stored without its service's tags.
func (r *reader) shareTags(c *HealthCheck) {
	if c.ServiceTags != nil || c.ServiceID == "" {
		return
	}
	if s := r.serviceOf(fold(c.Node), c); s != nil {
		c.ServiceTags = s.Tags
	}
}

// serviceOf returns the instance of a check, or nil. One with long tags is decoded once for all its checks, so the
// caller must not change it.
func (r *reader) serviceOf(node string, c *HealthCheck) *NodeService {
	id := fold(c.ServiceID)
	if s := r.longTagged[[2]string{node, id}]; s != nil {
		return s
	}
	s, _ := r.service(node, id)
	if s != nil && s.hasLongTags() {
		if r.longTagged == nil {
			r.longTagged = map[[2]string]*NodeService{}
		}
		r.longTagged[[2]string{node, id}] = s
	}
	return s
}

// forgetService makes serviceOf read an instance again, because it was written or deleted.
func (r *reader) forgetService(node string, s *NodeService) {
	if r.longTagged != nil {
		delete(r.longTagged, [2]string{node, fold(s.ID)})
	}
}

// sameCheck reports whether storing c, a check of s, in place of old would change nothing that a reader sees. Shared
// tags cannot be compared, because old has the service's new ones already. But only followService changes them.
// It overwrites the tags of old.
func (a *applier) sameCheck(old, c *HealthCheck, s *NodeService) bool {
	if a.format >= sinceSharedTags {
		if s != nil && s == a.followed {
			return false
		}
		old.ServiceTags = c.ServiceTags
	}
	return sameBody(encode(c), encode(old))
}
