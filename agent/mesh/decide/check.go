package decide

import (
	"errors"
	"fmt"
	"strings"

	"concord/agent/mesh/state"
	"concord/internal/text/spelling"
)

// Check tells which intentions about one destination cannot mean what their author wants. Stored ones may be like that.
func Check(all []state.Intention) (problems []error) {
	names := map[Caller]string{}
	for i := range all {
		in := &all[i]
		err := checkPermissions(in)
		source := Caller{Service: spelling.Fold(in.Name), Peer: in.Peer}
		if first, known := names[source]; known {
			err = fmt.Errorf("%q and %q are the same service: write one source for both", first, in.Name)
		} else {
			names[source] = in.Name
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("the intention of %s: %w", in.Name, err))
		}
	}
	return problems
}

func checkPermissions(in *state.Intention) error {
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
