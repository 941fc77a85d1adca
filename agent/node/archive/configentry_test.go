package archive

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// After a restore, only the status tells which of several routes a listener has served.
func TestARouteKeepsItsStatus(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"tcp-route", "http-route"} {
		record := &catalog.ConfigEntry{Kind: kind, Name: "db", Text: `{"Kind":"` + kind + `","Name":"db"}`,
			Status: `{"Conditions":[{"Type":"Bound","Status":"True","Reason":"Bound","Message":"",` +
				`"Resource":{"Kind":"api-gateway","Name":"g","SectionName":"l"},"LastTransitionTime":null}]}`}
		taken, err := takeConfigEntry(appendConfigEntry(nil, record))
		require.NoError(t, err)
		require.JSONEq(t, record.Status, taken[0].(*catalog.ConfigEntry).Status, kind)
	}
}
