package endpoint

import (
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLoggedURLsAreShort(t *testing.T) {
	t.Parallel()
	require.Less(t, len(RedactURL(&url.URL{Path: strings.Repeat("x", 1e5)})), 2*maxLogged)
}
