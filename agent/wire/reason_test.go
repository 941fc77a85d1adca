package wire

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

func TestReasonsSurviveARewording(t *testing.T) {
	t.Parallel()
	for reason := ReasonNoLeader; reason <= ReasonUnreadable; reason++ {
		got, err := DecodeResponse(AppendResponse(nil, &Response{Code: Late, Reason: reason, Err: "other words"}))
		require.NoError(t, err)
		require.Equal(t, reason, got.Why())
	}
}

// Earlier releases send only the text. With the same text, this release sends the same bytes.
func TestReasonsOfEarlierReleases(t *testing.T) {
	t.Parallel()
	for _, c := range []Response{
		{Code: NotLeader, Err: "No cluster leader", Reason: ReasonNoLeader},
		{Code: Late, Err: "No path to datacenter", Reason: ReasonNoPath},
		{Code: Refused, Err: NothingAsked, Reason: ReasonEmptyRequest},
		{Code: Refused, Err: fmt.Errorf("%w: command 99", ErrMalformed).Error(), Reason: ReasonMalformed},
		{Code: Refused, Err: "wire: malformed message: command of unknown kind 58", Reason: ReasonUnreadable},
		{Code: Refused, Err: "unknown operator request: the servers run an older version", Reason: ReasonUnreadable},
		{Code: Refused, Err: "the server s1 runs an earlier release that does not support this change: " +
			"upgrade all servers first", Reason: ReasonNeedsUpgrade},
		{Code: Refused, Err: "malformed set of servers", Reason: ReasonMalformedSet},
		{Code: Busy, Err: ClientLimited + ", try again later", Reason: ReasonClientLimited},
		{Code: Denied, Err: catalog.ErrNoToken.Error(), Reason: ReasonUnknownToken},
		{Code: NotLeader, Err: "No cluster leader: the server at this address belongs to another cluster"},
		{Code: Refused, Err: ClientLimited},
	} {
		earlier := AppendResponse(nil, &Response{Code: c.Code, Err: c.Err})
		got, err := DecodeResponse(earlier)
		require.NoError(t, err)
		require.Equal(t, c.Reason, got.Why(), c.Err)
		require.Equal(t, earlier, AppendResponse(nil, &c), c.Err)
	}
}
