package study

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/sim/virtual"
)

const (
	ms = time.Millisecond
	// grid is the body of the matrix that three returns.
	grid = "a,0,60,80\nb,60,0,140\nc,80,140,0\n"
)

// three returns the latencies between three regions, in a unit.
func three(unit, within time.Duration) (m virtual.Matrix) {
	for _, row := range [][]time.Duration{{0, 60, 80}, {60, 0, 140}, {80, 140, 0}} {
		var spans []virtual.Span
		for _, n := range row {
			if n *= unit; n == 0 {
				n = within
			}
			spans = append(spans, virtual.Span{Min: n, Max: n})
		}
		m = append(m, spans)
	}
	return m
}

func reads(t *testing.T, want virtual.Matrix, texts ...string) {
	t.Helper()
	for _, text := range texts {
		m, err := parseMatrix(text, "", "")
		if assert.NoError(t, err, text) {
			assert.Equal(t, want, m.Matrix, text)
		}
	}
}

func TestMatricesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	reads(t, virtual.Matrix{{{Min: ms / 2, Max: ms / 2}, {Min: 30 * ms, Max: 40 * ms}},
		{{Min: 35 * ms, Max: 35 * ms}, {}}},
		"from,a,b\na,0.5,30-40\nb,35,0\n",
		",a,b\nb,35ms,0\nA,500us,30ms-40ms",
		"Latencies;;\n\nfrom;a;b;\na;0,5;30-40;\n;;\nb;35;0;\n",
		"# a, b\nfrom\ta\tb\na\t 0.5 \t\"30 - 40\"\nb\t35 ms\t0\n",
		"from,São Paulo,US East\nsa\u0303o-paulo,5E-01,30-40\nus_east,35.000,0\n",
		"RTT (ms),a,b\na,1,60-80\nb,70,0\n",
		"from,to,ms\na,a,0.5\na,b,30–40\nb,a,35\nb,b,0\n",
		"from,NA,10.0.0.1\nNA,0.5,30-40\n10.0.0.1,35,0\n",
		"from,to,x\nto,0.5,30-40\nx,35,0\n",
		",10,20\n10,0.5,30-40\n20,35,0\n",
		"2026\nfrom,a,b\na\na,0.5,30-40\n2\nb,35,0\n",
		"0.5,30-40\n35,0\n",
	)
	reads(t, virtual.Matrix{{{Min: 5 * ms, Max: 5 * ms}}}, "from,a\na,5\n")
	reads(t, virtual.Matrix{{{}, {}}, {{Min: 5 * ms, Max: 5 * ms}, {}}}, "from,a,b\na,0,0\nb,5,0\n")
}

func TestLayoutsOfAMatrix(t *testing.T) {
	t.Parallel()
	reads(t, three(ms, 0),
		"0,60,80\n60,0,140\n80,140,0\n",
		"Latencies\n0;60;80\n60;0;140\n80;140;0\nSource: us, in May\n",
		"# a b c\n0.0e+00 6.0e+01 8.0e+01\n6.0e+01 0.0e+00 1.4e+02\n8.0e+01 1.4e+02 0.0e+00\n",
		"[[  0.  60.  80.]\n [ 60.   0. 140.]\n [ 80. 140.   0.]]\n",
		"[[0, 60, 80], [60, 0, 140], [80, 140, 0]]",
		",0,1,2\n0,0,60,80\n1,60,0,140\n2,80,140,0\n",
		"0,1,2,3\n1,0,60,80\n2,60,0,140\n3,80,140,0\n",
		"0,1,2\n0,60,80\n60,0,140\n80,140,0\n",
		"    0    1    2\n0   0   60   80\n1  60    0  140\n2  80  140    0\n",
		"a,b,c\n0,60,80\n60,0,140\n80,140,0\n",
		"\"a\" \"b\" \"c\"\n\"a\" 0 60 80\n\"b\" 60 0 140\n\"c\" 80 140 0\n",
		"from,a,b,c\n-,-,-,-\n"+grid,
		"to,a,b,c\nfrom,,,\n"+grid,
		"Latencies, measured in May\nfrom,a,b,c\n"+grid+"Source: our probes, all day\n",
		"# Latencies\n\n| | a | b | c |\n|---|--:|:-:|---|\n"+
			"| **a** | 0 | 60 | 80 |\n| b | 60 | 0 | 140 |\n| c | 80 | 140 | 0 |\n",
		"from,a,b,c\na,0,60,80\nb,,0,140\nc,,,0\n",
		"from,a,b,c\na,0\nb,60,0\nc,80,140,0\n",
		"from,a,b,c\na,0,60,80\nb,0,0,140\nc,0,0,0\n",
		"0,60,80\n0,0,140\n0,0,0\n",
		"0\n60,0\n80,140,0\n",
	)
	reads(t, three(ms, withinRegion),
		"Source,a,b,c\na,,60,80\nb,60,,140\nc,80,140,\n",
		"from,a,b,c\na,-,60,80\nb,60,N/A,140\nc,80,140,—\n",
		",60,80\n60,,140\n80,140,\n",
		"nan 60 80\n60 nan 140\n80 140 nan\n",
		",0,1,2\n0,,60,80\n1,60,,140\n2,80,140,\n",
		"from,a,b,c\na,,60,80\nb,,,140\nc,,,\n",
		"from,a,b,c\na,,,\nb,60,,\nc,80,140,\n",
		"from,a,b,c\na,-,-,-\nb,60,-,-\nc,80,140,-\n",
		"from,to,ms\na,b,60\na,c,80\nb,c,140\n",
		"a,b,60\na,c,80\nb,c,140\n",
		"from,to,ms\n1,2,60\n1,3,80\n2,3,140\n",
		",dst,src,latency\n0,b,a,60\n1,c,a,80\n2,c,b,140\n",
		"ms,to,from,date\n60,b,a,May\n80,c,a,May\n140,c,b,May\n",
		"Region 1;Region 2;Latency\na;b;60\na;c;80\nb;c;140\n",
	)
}

func TestAMatrixIsReadAsItsWordsSay(t *testing.T) {
	t.Parallel()
	for unit, phrases := range map[time.Duration][]string{
		ms: {"from", "US regions", "ms one way", "one-way (RTT/2)", "RTT/2", "half of the round trip", "one way, not RTT",
			"ping times, halved", "cloudping.co, divided by 2",
			"mapping of shipping routes", "Latency in US regions", "Latency in us-east"},
		ms / 2: {"RTT", "Round-trip times in ms", "avg_rtt_ms", "avgRttMs", "ping (ms)", "roundtrip",
			"p50 RTT, not one-way",
			"two-way latency"},
		time.Microsecond: {"Latency in microseconds", "latency_us", "µs", "one way (us)", "unit: us",
			"usec", "in us, one way"},
		time.Microsecond / 2: {"RTT [μs]", "rtt_us"},
		time.Nanosecond:      {"ns", "nanoseconds"},
		time.Second:          {"seconds", "Latency (s)", "one-way delay in seconds", "latency_s"},
	} {
		for _, phrase := range phrases {
			reads(t, three(unit, 0), `"`+phrase+"\",a,b,c\n"+grid, phrase+"\nfrom,a,b,c\n"+grid,
				"# "+phrase+"\n,a,b,c\n"+grid,
				"from,a,b,c\n"+grid+phrase, "# "+phrase+"\n0 60 80\n60 0 140\n80 140 0")
			reads(t, three(unit, withinRegion), "from,to,\""+phrase+"\"\na,b,60\na,c,80\nb,c,140\n")
		}
	}
	reads(t, three(time.Microsecond, 0), "from,a (µs),b (µs),c (µs)\n"+grid, "from,a,b,c\n,us,us,us\n"+grid)
	reads(t, three(time.Microsecond, withinRegion), "from,to,us\na,a,\na,b,60\na,c,80\nb,c,140\n")
	reads(t, three(ms/2, 0), "RTT in ms\n0 60 80\n60 0 140\n80 140 0", "# one way\nRTT,a,b,c\n"+grid)
	for _, note := range []string{"one probe every 10 seconds", "rounded to microseconds", "region(s) of 10 Mbit/s",
		"Latency (US)", "ask us", "one way, from ping", "ms, converted from microseconds", "with microsecond resolution"} {
		reads(t, three(ms, 0), "# "+note+"\nfrom,a,b,c\n"+grid)
	}
}

func TestEachRemedyForADoubtfulMatrixWorks(t *testing.T) {
	t.Parallel()
	remedy := regexp.MustCompile(`add -latency-(direction|unit)=([\w-]+)`)
	for head, unit := range map[string]time.Duration{
		"# RTT\n# one way\nfrom":              ms / 2,
		"# RTT, of which one way is half\nto": ms / 2,
		"Microseconds\n# ms\nfrom":            time.Microsecond,
		"# RTT, to be halved\nfrom":           ms / 2,
		"LATENCY_US":                          ms,
	} {
		text := head + ",a,b,c\n" + grid
		_, err := parseMatrix(text, "", "")
		require.Error(t, err, head)
		option := remedy.FindStringSubmatch(err.Error())
		require.NotNil(t, option, err)
		settings := map[string]string{option[1]: option[2]}
		m, err := parseMatrix(text, settings["direction"], settings["unit"])
		require.NoError(t, err, head)
		assert.Equal(t, three(unit, 0), m.Matrix, head)
	}
}

func TestAMatrixSaysHowItWasRead(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"from,a,b,c\n" + grid:         `a, b, c\..*milliseconds, which is assumed.*one way, which is assumed.*140ms`,
		"RTT in µs\n,a,b,c\n" + grid:  `microseconds, as "RTT in µs" says.*round trips.*as "RTT in µs" says.*70µs`,
		"# ping\nOWD,a,b,c\n" + grid:  `Warning: "# ping" also suggests round-trip.*add -latency-direction=round-trip`,
		"a,b,60\na,c,80\nb,c,140\n":   `3 missing latencies are those of the opposite.*3 regions have no.*250µs`,
		",60,80\n60,0,140\n80,140,0":  `2 regions.*Warning: these names are numbers`,
		",6.5,8\n6.5,0,14\n8,14,0":    `3 regions`,
		"0,60,80\n60,0,140\n80,140,0": `3 regions.*: 1, 2, 3\.`,
	} {
		m, err := parseMatrix(text, "", "")
		require.NoError(t, err, text)
		assert.Regexp(t, want, strings.Join(m.reading, " "))
	}
}

func TestBadMatricesAreRefused(t *testing.T) {
	t.Parallel()
	for text, problem := range map[string]string{
		"":                                           "has no matrix",
		"from,a,b\na,1,2\n":                          `"b" has no row`,
		"from,a,b\na,1,2\na,1,2\n":                   "two rows",
		"from,a,A\na,1,2\nA,1,2\n":                   `"A" twice`,
		"from,a,b\na,1,2\nc,1,2\n":                   "none of the header's regions",
		"from,a,b\na,1,2\nb,1\n":                     "1 latencies for 2 regions",
		"from,a,b\na,1,2\nb,1,2,3\n":                 "3 latencies for 2 regions",
		"from,a,b\na,1,-2\nb,1,2\n":                  `"-2" is no latency`,
		"from,a,b\na,fast,slow\nb,1,2\n":             `"fast" is no latency`,
		"from;a;b\na;1;1,200\nb;1;2\n":               "ambiguous",
		"from;a;b\na;0,5;1.200\nb;1;2\n":             "ambiguous",
		"from,a,b,c\na,0,6,8\nb,,0,9\nc,8,9,0\n":     `from "b" to "a": the latency is missing`,
		"from,a,b,c\na,0,6,8\nb,0,9\nc,0\n":          `from "b" to "c": the latency is missing`,
		"0,60,80\n60,0,140\n":                        "2 rows of 3 latencies",
		"0,1,60\n0,2,80\n1,2,140\n":                  "too long for a latency within a region",
		"60\n80,140\n":                               "too long for a latency within a region",
		"from,to,ms\na,b,60\na,c,80\n":               `from "b" to "c": the latency is missing`,
		"from,to,ms\na,b,60\na,b,61\n":               "two rows go",
		"from,to,ms\na,b,60\na,c,slow\nb,c,3\n":      `"slow" is no latency`,
		"from,to,ms\na,b,>200\nb,a,60\n":             `">200" is no latency`,
		"from,to,latency,unit\na,b,1,s\n":            "keep three columns",
		"from,to,min,max\na,b,1,2\na,c,1,2\nb,c,1,2": "keep three columns",
	} {
		_, err := parseMatrix(text, "", "")
		assert.ErrorContains(t, err, problem, text)
	}
}

func FuzzMatrix(f *testing.F) {
	for _, text := range []string{"RTT,a,b,c\n" + grid, "from,to,ms\na,b,60\n", "0\n1,0\n", "A\nA\n,0",
		",0,1\n0,,1\n1,1,\n"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		m, err := parseMatrix(text, "", "")
		if err != nil {
			return
		}
		require.NotEmpty(t, m.regions)
		require.Len(t, m.Matrix, len(m.regions))
		for _, row := range m.Matrix {
			require.Len(t, row, len(m.regions))
		}
	})
}
