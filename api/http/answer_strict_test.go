package httpapi

import (
	"encoding/json"
	"net/http/httptest"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/wire"
)

func TestAddedFieldsAreOmittedWhenZero(t *testing.T) {
	t.Parallel()
	for of, names := range addedFields {
		for _, name := range names {
			f, found := of.FieldByName(name)
			require.True(t, found && len(f.Index) == 1, "%v has no field %s of its own", of, name)
			require.Regexp(t, "^,omit(zero|empty)$", f.Tag.Get("json"), "%v.%s", of, name)
		}
	}
}

// No route shows an added field behind a field that reflection cannot set.
func TestAddedFieldsCanBeReached(t *testing.T) {
	t.Parallel()
	seen := map[reflect.Type]bool{}
	var walk func(of reflect.Type)
	walk = func(of reflect.Type) {
		if of == nil || seen[of] {
			return
		}
		seen[of] = true
		switch of.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Map:
			walk(of.Elem())
		case reflect.Array:
			require.False(t, planOf(of.Elem()).needed, of)
		case reflect.Struct:
			for _, f := range reflect.VisibleFields(of) {
				if f.Anonymous && !f.IsExported() && f.Type.Kind() == reflect.Pointer {
					require.False(t, planOf(f.Type).needed, "%v embeds %v", of, f.Type)
				}
			}
			for _, f := range shown(of) {
				walk(f.Type)
			}
		}
	}
	for _, r := range routes {
		forms, several := r.gives.(either)
		if !several {
			forms = either{r.gives}
		}
		for _, v := range forms {
			walk(reflect.TypeOf(v))
		}
	}
	for of := range addedFields {
		require.True(t, seen[of], "no route returns %v", of)
	}
}

// The value itself stays as it is, and so do the keys of users that have the name of an added field.
func TestWithoutAdded(t *testing.T) {
	t.Parallel()
	body := func(at time.Time) any {
		return object{"none": nil, "empty": []*catalog.DirEntry{}, "null": []*catalog.DirEntry(nil),
			"key": catalog.DirEntry{Key: "k", ModifyTime: at}, "ModifyTime": "mine",
			"list": []*catalog.CheckServiceNode{nil, {
				Node:   &catalog.Node{Meta: map[string]string{"StatusSince": "mine"}},
				Checks: []*catalog.HealthCheck{{Name: "c", StatusSince: at}}}}}
	}
	now := time.Now()
	full := body(now)
	require.Equal(t, body(time.Time{}), withoutAdded(full))
	require.Equal(t, body(now), full)
}

// Strict clients and others never get each other's copy of a response, whoever asks first.
func TestStrictResponsesAreSharedApart(t *testing.T) {
	t.Parallel()
	list := healthy(2 * sliceOfList)
	for _, n := range list {
		n.Checks = []*catalog.HealthCheck{{StatusSince: time.Now()}}
	}
	f := &fake{resp: answer(list)}
	f.resp.Answer.Copies = madeCopies{}
	s := New(Config{Strict: true}, f, hclog.NewNullLogger())
	for _, query := range []string{"", "?pretty"} {
		for _, fields := range []string{"all", "", "all", ""} {
			w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/health/service/web"+query, nil)
			r.Header.Set("X-Concord-Fields", fields)
			s.ServeHTTP(w, r)
			var got []*catalog.CheckServiceNode
			require.NoError(t, json.Unmarshal(w.Body.Bytes(), &got))
			require.Len(t, got, len(list))
			for _, n := range got {
				require.Equal(t, fields == "", n.Checks[0].StatusSince.IsZero(), query)
			}
		}
	}
}

func TestOrdinaryResponsesAreNotCopied(t *testing.T) {
	q, e := &request{}, &catalog.DirEntry{ModifyTime: time.Now()}
	require.Same(t, e, visible(q, e))
	require.Zero(t, testing.AllocsPerRun(100, func() { e = visible(q, e) }))
}

func TestStrictClientKeepsTheNameOfAToken(t *testing.T) {
	t.Parallel()
	stored := catalog.Token{AccessorID: "11111111-1111-1111-1111-111111111111", Name: "deploy"}
	f := &fake{respond: func(req *wire.Request) *wire.Response {
		resp := answer([]*catalog.Token{&stored})
		if w, writes := req.Asked.(*catalog.WriteToken); writes {
			stored, resp.Result = w.Token, &catalog.Result{OK: true, Record: resp.Answer}
		}
		return resp
	}}
	send := func(strict bool, method, body string) string {
		w := serveFor(t.Context(), Config{ACLs: true, Strict: strict}, f, method, "/v1/acl/token/"+stored.AccessorID, body)
		require.Equal(t, 200, w.Code, w.Body)
		return w.Body.String()
	}
	read := send(true, "GET", "")
	require.NotContains(t, read+send(true, "PUT", read), "deploy")
	require.Equal(t, "deploy", stored.Name)
	send(true, "PUT", `{"Name": "other"}`)
	require.Equal(t, "other", stored.Name)
	send(false, "PUT", read)
	require.Empty(t, stored.Name, "a client that sees the name can remove it")
}
