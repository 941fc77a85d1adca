package archive

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	other "github.com/vmihailenco/msgpack/v5"

	"concord/catalog"
)

type object = map[string]any

// kindAnd is a record in a test's own archive.
type kindAnd struct {
	kind  byte
	value object
}

func restoreRecords(t *testing.T, records ...kindAnd) (*cluster, *State) {
	state := appendValue(nil, reflect.ValueOf(header{9}))
	for _, r := range records {
		value, err := other.Marshal(r.value)
		require.NoError(t, err)
		state = append(append(state, r.kind), value...)
	}
	var file bytes.Buffer
	require.NoError(t, Write(&file, Meta{Version: Version, Index: 9, Size: int64(len(state))}, bytes.NewReader(state)))
	c := newCluster(t)
	done, err := restoreFrom(t.Context(), c, &file, t.TempDir())
	require.NoError(t, err)
	return c, done
}

func onNode(field string, value object) kindAnd {
	return kindAnd{kindRegister, object{"Node": "n", "Address": "192.0.2.1", field: value}}
}

// Without its critical check, a service would be served as healthy.
func TestCheckIsRestoredWithoutUnknownFields(t *testing.T) {
	t.Parallel()
	for want, fields := range map[string]object{
		"OutputMaxSize":     {"Definition": object{"TCP": "192.0.2.1:1", "OutputMaxSize": 100}},
		"ScriptArgs":        {"Definition": object{"TCP": "192.0.2.1:1", "ScriptArgs": []string{"/bin/check", "secret"}}},
		"AliasService, TTL": {"Definition": object{"TCP": "192.0.2.1:1", "TTL": time.Minute, "AliasService": "db"}},
		"Future":            {"Definition": object{"TCP": "192.0.2.1:1"}, "Future": true},
	} {
		fields["CheckID"], fields["ServiceID"], fields["Status"] = "c", "web", catalog.HealthCritical
		web := object{"ID": "web", "Service": "web", "Weights": object{"Passing": 1}}
		c, done := restoreRecords(t, onNode("Service", web), onNode("Check", fields))
		checks := read[[]*catalog.HealthCheck](t, c, &catalog.NodeChecksQuery{Node: "n"})
		require.Len(t, checks, 1, want)
		require.Equal(t, []string{"web", catalog.HealthCritical, "192.0.2.1:1"},
			[]string{checks[0].ServiceName, checks[0].Status, checks[0].Definition.TCP})
		require.Empty(t, done.Missing)
		require.Equal(t, Faults{{"Register", 1, []string{`"n/c": Concord does not store these fields of a check: ` + want}}},
			done.Trimmed)
	}
}

func TestServiceWithoutWeightsIsRestoredWithTheDefaults(t *testing.T) {
	t.Parallel()
	c, _ := restoreRecords(t, onNode("Service", object{"ID": "web", "Service": "web"}))
	services := read[*catalog.NodeServices](t, c, &catalog.NodeServicesQuery{Node: "n"}).Services
	require.Equal(t, &catalog.Weights{Passing: 1, Warning: 1}, services["web"].Weights)
}

func TestCheckOfMissingServiceIsOnlyListedAsMissing(t *testing.T) {
	t.Parallel()
	c, done := restoreRecords(t, onNode("Service", object{"ID": "web", "Service": "web", "Future": true}),
		onNode("Check", object{"CheckID": "c", "ServiceID": "web", "Definition": object{"TTL": time.Minute}}))
	require.Empty(t, read[[]*catalog.HealthCheck](t, c, &catalog.NodeChecksQuery{Node: "n"}))
	require.Equal(t, 2, done.Missing[0].Count)
	require.Empty(t, done.Trimmed)
}

// Only the end of its session would ever delete such a key.
func TestKeyIsLeftOutWithSessionThatWouldDeleteIt(t *testing.T) {
	t.Parallel()
	for why, fault := range map[string]object{"its check is missing": {"NodeChecks": []string{"gone"}},
		"it has an unknown field": {"Future": true}} {
		records := []kindAnd{onNode("Service", nil)}
		for i, behavior := range []string{catalog.BehaviorDelete, catalog.BehaviorRelease} {
			id := fmt.Sprintf("aaaaaaaa-1111-1111-1111-11111111111%d", i)
			session := object{"ID": id, "Node": "n", "Behavior": behavior}
			for name, value := range fault {
				session[name] = value
			}
			records = append(records, kindAnd{kindKV, object{"Key": behavior, "Session": id, "TTL": time.Minute}},
				kindAnd{kindSession, session})
		}
		c, done := restoreRecords(t, records...)
		keys := c.dump(t)
		require.Len(t, keys, 1, why)
		require.Equal(t, []string{catalog.BehaviorRelease, ""}, []string{keys[0].Key, keys[0].Session})
		require.Equal(t, map[string]time.Duration{catalog.BehaviorRelease: time.Minute}, ttlsOf(t, c))
		require.Len(t, read[[]*catalog.LockDelay](t, c, &catalog.LockDelaysQuery{}), 2, "the holders may still be there")
		require.Contains(t, fmt.Sprint(done.Missing), "1 KVS:\n  \"delete\": "+errSessionMissing.Error())
	}
}
