package archive

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// After a restore, only the status tells which of several routes a TCP listener has served.
func TestATCPRouteKeepsItsStatus(t *testing.T) {
	t.Parallel()
	record := &catalog.ConfigEntry{Kind: "tcp-route", Name: "db", Text: `{"Kind":"tcp-route","Name":"db"}`,
		Status: `{"Conditions":[{"Type":"Bound","Status":"True","Reason":"Bound","Message":"",` +
			`"Resource":{"Kind":"api-gateway","Name":"g","SectionName":"l"},"LastTransitionTime":null}]}`}
	taken, err := takeConfigEntry(appendConfigEntry(nil, record))
	require.NoError(t, err)
	require.JSONEq(t, record.Status, taken[0].(*catalog.ConfigEntry).Status)
}
