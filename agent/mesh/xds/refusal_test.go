package xds

import (
	"strings"
	"testing"
)

func TestRefusalStandsUntilItsResourceIsSettled(t *testing.T) {
	t.Parallel()
	const refused = "now l:a=1; > l; < l a=1; ?; > l no; ? a; "
	for name, x := range map[string]struct {
		incremental bool
		steps       string
	}{
		"another version":    {true, refused + "now l:a=2; < l a=2; ? a; > l old; ? a; > l ok; ?"},
		"another resource":   {true, refused + "now l:a=1 l:b=1; < l b=1; > l ok; ? a"},
		"another type":       {true, refused + "now l:a=1 r:a=1; > r +a; < r a=1; > r ok; ? a"},
		"two refusals":       {true, refused + "now l:a=1 l:b=1; < l b=1; > l no; ? b; now l:a=1 l:b=2; < l b=2; > l ok; ? a"},
		"removed":            {true, refused + "now l:b=1; ?"},
		"the whole type":     {false, refused + "now l:a=1 l:b=1; < l a=1 b=1; ? a; > l ok; ?"},
		"one of two secrets": {true, "now s:a=1 s:b=1; > s +a +b; < s a=1; > s no; ! a; < s b=1; > s ok; <; ? a"},
		"no longer wanted":   {false, "now r:a=1; > r a; < r a=1; > r a no; ? a; > r b; ?"},
	} {
		t.Run(name, func(t *testing.T) {
			c := &talk{Stream: New(x.incremental), nonces: map[string]string{}}
			for line := range strings.SplitSeq(x.steps, "; ") {
				c.step(t, line)
			}
		})
	}
}
