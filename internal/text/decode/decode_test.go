package decode

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A new version of the library may have other words. Clients of Consul know these.
func TestErrorsHaveConsulsWords(t *testing.T) {
	t.Parallel()
	var to struct {
		Count, Size uint32
		Name        string
		Wait        time.Duration
		Inner       struct{}
		Meta        map[string]string
		Tags        []string
	}
	_, err := Options{OnlyKnown: true, Hooks: []Hook{Durations}}.Into(&to,
		map[string]any{"size": -1, "name": 5, "wait": "soon", "inner": "x", "meta": true, "tags": "x", "color": 1})
	require.EqualError(t, err, `7 error(s) decoding:

* '' has invalid keys: color
* 'Inner' expected a map, got 'string'
* 'Meta' expected a map, got 'bool'
* 'Name' expected type 'string', got unconvertible type 'int', value: '5'
* 'Tags': source data must be an array or slice, got string
* cannot parse 'Size', -1 overflows uint
* error decoding 'Wait': time: invalid duration "soon"`)
	_, err = Options{Weak: true}.Into(&to.Count, "many")
	require.EqualError(t, err, `cannot parse '' as uint: strconv.ParseUint: parsing "many": invalid syntax`)
}
