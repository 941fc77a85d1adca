package decide

import (
	"errors"
	"fmt"
	"strings"

	"concord/mesh/state"
)

// Check tells why an intention cannot mean what its author wants. Stored ones may be like that. Earlier ones are about
// the same destination.
func Check(earlier []state.Intention, in *state.Intention) error {
	for _, e := range earlier {
		if e.Peer == in.Peer && strings.EqualFold(e.Name, in.Name) {
			return fmt.Errorf("%q and %q are the same service: write one source for both", e.Name, in.Name)
		}
	}
	for i, p := range in.Permissions {
		if h := p.HTTP; h != nil {
			if err := errors.Join(checkPath(h.PathExact, ""), checkPath(h.PathPrefix, "x")); err != nil {
				return fmt.Errorf("permission %d: %w", i+1, err)
			}
		}
	}
	return nil
}

// checkPath tells why no request has a path, or any that begins with it and goes on with more.
func checkPath(path, more string) error {
	if before, _, cut := strings.Cut(path, "?"); cut {
		return fmt.Errorf("a path cannot contain a query: write %q, or %%3F for a literal question mark", before)
	}
	if next := canonical(path + more); path != "" && next != decodePlain(path+more) {
		return fmt.Errorf(`proxies leave out "." and ".." in paths: write %q`, strings.TrimSuffix(next, more))
	}
	return nil
}
