package filter

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/cost"
)

type check struct{ Name, Status string }

type address struct {
	Address string
	Port    int
}

type instance struct {
	ID      string
	Port    int
	Own     bool
	Tags    []string
	Meta    map[string]string
	Tagged  map[string]address
	Checks  []*check
	Node    *address
	Secret  string `bexpr:"-"`
	private string
}

var instances = []*instance{
	{ID: "a-1", Port: 80, Own: true, Tags: []string{"v1", "blue"}, Meta: map[string]string{"os-name": "x y", "ver": "1"},
		Checks: []*check{{"disk", "passing"}, {"web", "critical"}}, Node: &address{Port: 5}},
	{ID: "b", Port: 81, Tags: []string{"v2"}, Tagged: map[string]address{"wan": {"6.6.6.2", 8}}, Checks: []*check{{"disk", "passing"}}},
	{ID: "c", Port: 0x52, private: "1"},
}

func found(t *testing.T, expression string) string {
	t.Helper()
	f, err := Compile(expression, reflect.TypeFor[*instance]())
	require.NoError(t, err, expression)
	ids := []string{}
	for _, i := range f.Apply(instances).([]*instance) {
		ids = append(ids, i.ID)
	}
	return strings.Join(ids, " ")
}

// Consul's results, from recordings or from its documentation.
func TestFilters(t *testing.T) {
	t.Parallel()
	for expression, want := range map[string]string{
		`ID == "a-1"`:                   "a-1",
		"ID != `a-1`":                   "b c",
		`ID=="a\u002d1"`:                "a-1",
		"  Port   ==  81  ":             "b",
		`Port == "0x51"`:                "b",
		`Own == true`:                   "a-1",
		`blue in Tags`:                  "a-1",
		`"blue" not in Tags`:            "b c",
		`Tags contains v2`:              "b",
		`Tags not contains v2`:          "a-1 c",
		`Tags is empty`:                 "c",
		`Meta is not empty`:             "a-1",
		`"-" in ID`:                     "a-1",
		`ID matches "^[ab]"`:            "a-1 b",
		`ID not matches "^[ab]"`:        "c",
		`Meta["os-name"] == "x y"`:      "a-1",
		`"os-name" in Meta`:             "a-1",
		`Meta.none == x`:                "",
		`Meta.none != x`:                "a-1 b c",
		`Meta.none matches x`:           "a-1 b c",
		`Meta.none not matches x`:       "a-1 b c",
		`x in Meta.none`:                "",
		`Tagged.wan.Port == 8`:          "b",
		`Tagged.wan.Port != 8`:          "a-1 c",
		`Checks.Status == critical`:     "a-1",
		`Checks.Status != critical`:     "a-1 b",
		`not Checks.Status == critical`: "b c",
		`Checks is empty`:               "c",
		`Node.Port == 5`:                "a-1",
		`Port == 80 or Port == 81 and Tags contains v2`:               "a-1 b",
		`(Port == 80 or Port == 81) and Tags contains v2`:             "b",
		`not not (Port == 80)`:                                        "a-1",
		strings.Repeat("(", 999) + "ID==b" + strings.Repeat(")", 999): "b",
	} {
		require.Equal(t, want, found(t, expression), expression)
	}
}

func TestFilterOfMap(t *testing.T) {
	t.Parallel()
	f, err := Compile("Port == 2", reflect.TypeFor[address]())
	require.NoError(t, err)
	require.Equal(t, map[string]address{"b": {Port: 2}}, f.Apply(map[string]address{"a": {Port: 1}, "b": {Port: 2}}))
}

func TestFilterErrors(t *testing.T) {
	t.Parallel()
	for expression, want := range map[string]string{
		`Nope == 1`:                     `Selector "Nope" is not valid`,
		`Checks.Nope == 1`:              `Selector "Checks.Nope" is not valid`,
		`Secret == 1`:                   `Selector "Secret" is not valid`,
		`private == 1`:                  `Selector "private" is not valid`,
		`Port == many`:                  `Failed to coerce value "many" for selector "Port": strconv.ParseInt: parsing "many": invalid syntax`,
		`Own == maybe`:                  `Failed to coerce value "maybe" for selector "Own": strconv.ParseBool: parsing "maybe": invalid syntax`,
		`Tags == v1`:                    `Invalid match operator "Equal" for selector "Tags"`,
		`Meta.none is empty`:            `Invalid match operator "Is Empty" for selector "Meta.none"`,
		`Port not matches 1`:            `Invalid match operator "Not Matches" for selector "Port"`,
		`x in Checks`:                   `Invalid match operator "In" for selector "Checks"`,
		`ID matches "("`:                "Failed to compile regular expression \"(\": error parsing regexp: missing closing ): `(`",
		`ID matches "([a-z]{30}){30}b"`: `it compiles to more than 1000 instructions`,
		` `:                             `1:2 (1): no match found, expected: "(", "-", "0", "\"", "` + "`" + `", "not", [ \t\r\n], [1-9] or [a-zA-Z]`,
		`ID`:                            `1:3 (2): no match found, expected: "!=", ".", "==", "[", [ \t\r\n] or [a-zA-Z0-9_]`,
		`ID x`:                          `1:4 (3): no match found, expected: "!=", "==", "contains", "in", "is", "matches", "not" or [ \t\r\n]`,
		`ID == a-1`:                     `1:8 (7): no match found, expected: ".", "[", [ \t\r\n], [a-zA-Z0-9_] or EOF`,
		`Port == 80 AND Own`:            `1:12 (11): no match found, expected: "and", "or", [ \t\r\n] or EOF`,
		`Port == 8x`:                    `1:10 (9): rule "number": Invalid number literal`,
		`"b" == ID`:                     `1:5 (4): no match found, expected: "in", "not" or [ \t\r\n]`,
		`ID == 'b'`:                     `1:7 (6): no match found, expected: "-", "0", "\"", "` + "`" + `", [ \t\r\n], [1-9] or [a-zA-Z]`,
		`(Port == 80`:                   `1:12 (11): rule "grouping": Unmatched parentheses`,
		`Meta[x] == 1`:                  `1:6 (5): rule "index": Invalid index`,
		`Meta["x" == 1`:                 `1:10 (9): rule "index": Unclosed index expression`,
		`ID == "b`:                      `1:9 (8): rule "string": Unterminated string literal`,
		`b in "ID"`:                     `1:6 (5): rule "match": Invalid selector`,
		`ID is`:                         `1:6 (5): no match found, expected: [ \t\r\n]`,
		`ID is none`:                    `1:7 (6): no match found, expected: "empty", "not" or [ \t\r\n]`,
		strings.Repeat("(", MaxSize+1):  `the limit is 8192`,
	} {
		_, err := Compile(expression, reflect.TypeFor[*instance]())
		require.ErrorContains(t, err, want, expression)
	}
}

// No input takes longer than its length allows.
func FuzzFilter(f *testing.F) {
	for _, seed := range []string{`((((((((x`, `not not (ID == a or b in Tags) and Checks.Status != "x"`, `Meta["a"] matches "(a*)*b"`} {
		f.Add(seed)
	}
	f.Add(`ID matches "` + strings.Repeat("[a-z]?", 150) + `(abcdefgh){900}"`)
	f.Add(strings.Repeat("(", MaxSize))
	f.Add(strings.Repeat("not ", MaxSize/4))
	f.Add(strings.Repeat("ID==a or ", MaxSize/9) + "ID==b")
	f.Fuzz(func(t *testing.T, expression string) {
		cost.Below(t, func() {
			if compiled, err := Compile(expression, reflect.TypeFor[*instance]()); err == nil {
				compiled.Apply(instances)
			}
		})
	})
}

func BenchmarkFilter(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		f, err := Compile(`not (ID == c and (Port == 80 or (Port == 81 and Checks.Status == passing)))`, reflect.TypeFor[*instance]())
		require.NoError(b, err)
		f.Apply(instances)
	}
}

// Nobody gets rights because a value is missing. The client lacks "none", and nobody knows about "other".
func TestRights(t *testing.T) {
	t.Parallel()
	type claims struct {
		Value map[string]*string   `bexpr:"value"`
		List  map[string]*[]string `bexpr:"list"`
	}
	here, groups := "here", []string{"a"}
	client := []claims{{map[string]*string{"team": &here, "none": nil},
		map[string]*[]string{"groups": &groups, "none": nil}}}
	for expression, want := range map[string]struct {
		fits   bool
		lacked string
	}{
		`value.team == here and a in list.groups`:       {true, ""},
		`value.team != here or not team in value`:       {false, "value.team"},
		`value.none == ""`:                              {false, ""},
		`value.none != x`:                               {false, ""},
		`not value.none == x`:                           {false, ""},
		`not (value.none != x and value.team == no)`:    {true, ""},
		`not (value.none != x or value.team == no)`:     {false, ""},
		`value.none matches ".*"`:                       {false, ""},
		`not value.none not matches ".*"`:               {false, ""},
		`none in value or none in list`:                 {false, ""},
		`none not in value`:                             {true, "value.none"},
		`not none in list`:                              {true, "list.none"},
		`x not in list.none`:                            {true, "list.none"},
		`list.none is empty`:                            {true, "list.none"},
		`x not in value.none or not x in value.none`:    {false, ""},
		`value.none not contains x or "" in value.none`: {false, ""},
		`x not in value.team and her in value.team`:     {true, ""},
		`not list.none is not empty`:                    {true, "list.none"},
		`list.none is not empty`:                        {false, ""},
		`value is empty`:                                {false, "value"},
		`not value is not empty or not list is empty`:   {true, "value"},
		`value.other != x or not value.other == x`:      {false, ""},
		`other not in value`:                            {false, "value.other"},
		`not other in value or x not in list.other`:     {false, "value.other list.other"},
		`value.other == x or value.team == here`:        {true, ""},
	} {
		f, rights, err := CompileRights(expression, reflect.TypeFor[claims]())
		require.NoError(t, err, expression)
		require.Equal(t, want.fits, len(f.Apply(client).([]claims)) == 1, expression)
		require.Equal(t, want.lacked, strings.Join(rights.Lacked, " "), expression)
	}
	_, rights, err := CompileRights(`value.team == here or x in list.groups or none in value`, reflect.TypeFor[claims]())
	require.NoError(t, err)
	require.Equal(t, []string{"value.team", "list.groups", "value.none"}, rights.Asked)
	_, _, err = CompileRights("other == x", reflect.TypeFor[claims]())
	require.EqualError(t, err, `Selector "other" is not valid`)
}

// folded counts how often a filter reads it.
type folded struct{ read *int }

func (f folded) Unfold() any {
	if f.read != nil { // nil: Compile looks at the type
		*f.read++
	}
	return address{"10.0.0.1", 80}
}

// A long filter must not read a proxy's whole configuration for each comparison.
func TestFoldedValuesAreReadOnce(t *testing.T) {
	t.Parallel()
	type service struct{ Proxy folded }
	read := 0
	f, err := Compile("Proxy.Port != 1 and Proxy.Port != 2 and Proxy.Address != x", reflect.TypeFor[*service]())
	require.NoError(t, err)
	require.Len(t, f.Apply([]*service{{folded{&read}}}), 1)
	require.Equal(t, 1, read)
}
