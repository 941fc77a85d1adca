package xds

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStandIns(t *testing.T) {
	t.Parallel()
	const replaced = "now l:a=1,x,-; > l; < l a=1; > l no; < l a=x; > l ok; <; ? a; "
	const closed = "now l:a=1,x,-; > l; < l a=1; > l no; < l a=x; > l no; < l -a; > l ok; <; ? a; "
	for name, steps := range map[string]string{
		"a later change":         replaced + "now l:a=2,y,-; < l a=2; > l no; < l a=y; > l ok; ? a",
		"the part is corrected":  replaced + "now l:a=2,x,-; < l a=2; > l ok; ?",
		"the part is deleted":    replaced + "now l:a=x,-; <; ?",
		"it becomes required":    replaced + "now l:a=1,-; < l -a; > l ok; ? a",
		"the cause remains":      replaced + "retry; < l a=1; ? a; > l no; < l a=x; > l ok; <; ? a",
		"the cause is gone":      closed + "retry; < l a=1; > l ok; ?",
		"it becomes optional":    closed + "now l:a=1,y,-; < l a=y",
		"it is no longer wanted": closed + "now l:b=1; < l b=1; > l ok; ?",
		"its cluster has come":   closed + "now l:a=1,x,- c:c=1/p; > c; < c c=1; > c ok; < l a=1",
		"a reconnect":            "now l:a=1,x,-; > l a=x; < l a=1; > l no; < l a=x; > l ok; <; ? a",
		"an outdated refusal":    "now l:a=1,-; > l; < l a=1; now l:a=2,-; > l no; < l a=2; > l ok; ?",
		"nothing closes it":      "now l:a=1,x; > l; < l a=1; > l no; < l a=x; > l no; <; ? a",
		"one of two": "now l:a=1,- l:b=1,-; > l; < l a=1 b=1; > l no; < l a=1; > l ok; < l b=1; > l no; < l -b; " +
			"> l ok; <; ? b",
		"a cluster goes first": "now c:c=1,x l:a=1,-; > c; > l; < c c=1; > c no; < c c=x; > c ok; < l a=1",
	} {
		t.Run(name, func(t *testing.T) {
			c := &talk{Stream: New(true), nonces: map[string]string{}}
			for line := range strings.SplitSeq(steps, "; ") {
				c.step(t, line)
			}
		})
	}
}

func TestOnlyTheNamedListenerOfTheWholeWorldIsReplaced(t *testing.T) {
	t.Parallel()
	c := &talk{Stream: New(false), nonces: map[string]string{}}
	for _, line := range []string{"now l:one=1,x,- l:two=1,x,-", "> l", "< l one=1 two=1"} {
		c.step(t, line)
	}
	for _, next := range []string{"< l one=1 two=x", "< l one=1"} {
		_, err := c.Receive(&Request{Type: Listener, Nonce: c.nonces[Listener], Error: "two: bad"})
		require.NoError(t, err)
		c.step(t, next)
	}
	c.step(t, "> l ok")
	c.step(t, "? two")
}
