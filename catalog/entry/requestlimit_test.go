package entry

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func requestLimit(t *testing.T, fields string) Entry {
	e, err := Read(KindRequestLimit, `{"Kind":"`+KindRequestLimit+`","Name":"a","Mode":"enforcing"`+fields+`}`)
	require.NoError(t, err)
	return e
}

func TestRequestLimitsAreChecked(t *testing.T) {
	t.Parallel()
	override := func(fields string) string { return `,"Overrides":[{` + fields + `}]` }
	requests := func(fields string) string { return override(`"Node":"n","Requests":[{` + fields + `}]`) }
	for fields, why := range map[string]string{
		`,"Mode":""`:             `Mode must be "enforcing", "permissive" or "disabled", not ""`,
		`,"ReadRate":-1`:         "* ReadRate must be a number from 0 on",
		`,"KV":{"WriteRate":-1}`: "KV.WriteRate must be a number from 0 on",

		override(`"ReadRate":1`):                             "Overrides[0] selects no client",
		override(`"Node":"n"`):                               "Overrides[0] has no rate",
		override(`"Node":"n","WriteRate":-2`):                "Overrides[0].WriteRate must be",
		override(`"Node":"web-*","ReadRate":1`):              "takes no wildcard",
		override(`"Accessor":"4b1e6c52","ReadRate":1`):       "Accessor is not a UUID",
		override(`"Address":"10.0.0.1:80","ReadRate":1`):     "without a port",
		override(`"Address":"::ffff:0:0/95","ReadRate":1`):   "CIDR block",
		override(strings.Repeat(`},{`, maxOverrides)):        "may have 256",
		override(`"Address":"unix","Node":"n","ReadRate":0`): "",
		override(`"Address":"fd00::/8","ReadRate":0.5`):      "",

		requests(`"Name":"key:a/"`):                                 "Requests[0] has no rate",
		requests(`"Rate":-1`):                                       "Requests[0].Rate must be",
		requests(`"ByteRate":0`):                                    "Requests[0].ByteRate must be",
		requests(`"Name":"shop/","Rate":1`):                         "must be one name",
		requests(`"Name":"key:shop/a","Rate":1`):                    "must be one name",
		requests(`"Name":"service:web*","Rate":1`):                  "must be one name",
		requests(`"UserAgent":"*","Rate":1`):                        "takes no wildcard",
		requests(strings.Repeat(`},{`, maxOverrides)):               "256 Requests",
		override(`"Node":"n","ReadRate":1,"Requests":[{"Rate":1}]`): "use two overrides",
		requests(`"UserAgent":"","Name":"key:","ByteRate":1`):       "",
	} {
		if err := Finish(requestLimit(t, fields)); why == "" {
			require.NoError(t, err, fields)
		} else {
			require.ErrorContains(t, err, why, fields)
		}
	}
	for _, address := range []string{"10.1.2.3", "10.1.0.9/16", "::ffff:10.1.2.3", "::ffff:10.0.0.0/104"} {
		block := (&LimitOverride{Address: address}).Block()
		require.True(t, block.Contains(netip.MustParseAddr("10.1.2.3")), address)
		require.False(t, block.Contains(netip.MustParseAddr("11.1.2.3")), address)
	}
}

func TestLimitsWithoutEffectAreNamed(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`,"ReadRate":1`:                            `^$`,
		`,"Mode":"disabled"`:                       `^$`,
		`,"Overrides":[{"Node":"n","ReadRate":0}]`: `^$`,
		``:                                   `"a" has no effect without a rate`,
		`,"WriteRate":0`:                     `has no effect .* WriteRate = 0 means no limit`,
		`,"KV":{"ReadRate":0,"WriteRate":1}`: `^KV.ReadRate = 0 means no limit`,
		`,"Tenancy":{"ReadRate":1}`:          `without a rate .* Tenancy.ReadRate has no effect`,
	} {
		require.Regexp(t, want, strings.Join(Warnings(requestLimit(t, fields)), " "), fields)
	}
	require.Contains(t, Idle(&RateLimit{Config: Rates{WriteRate: new(float64)}}), "Priority = true")
	require.Empty(t, Warnings(&RateLimit{Config: Rates{WriteRate: new(float64), Priority: true}}))
}
