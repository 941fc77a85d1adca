package report

import (
	"encoding/base64"
	"html"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestThePageHasEachPlotAndAllOfTheText(t *testing.T) {
	t.Parallel()
	for _, files := range []map[string]string{
		filesOf(queuePlan(t, "about: |\n  Two\n  lines\nvary: {clients: [3, 7, 13], capacity: [700, 2886]}")),
		flawedFiles(t, "vary: {risk: 1..3}\npublished: [{measure: size, value: 980, source: a paper}]"),
	} {
		page := files["x.html"]
		for name, text := range files {
			if strings.HasSuffix(name, ".svg") {
				assert.Contains(t, page, text[strings.Index(text, "<svg"):], name)
			}
		}
		words := wordsOf(regexp.MustCompile(`(?s)<svg.*?</svg>`).ReplaceAllString(page, ""))
		for line := range strings.Lines(files["x.txt"]) {
			assert.Contains(t, words, strings.Trim(strings.Join(strings.Fields(line), " "), "-: "))
		}
		assert.Contains(t, page, `<code id="command">study x</code>`)
	}
}

func TestThePageCarriesItsStudyFileAndKeepsTextAsText(t *testing.T) {
	t.Parallel()
	const markup = "<b>bold</b>"
	p := queuePlan(t, "title: "+markup+"\nabout: "+markup+"\nvariants: [{name: "+markup+", set: {clients: 1, capacity: 9}}]")
	page := filesOf(p)["x.html"]
	assert.NotContains(t, page, "<b>")
	assert.Contains(t, page, "<td>"+html.EscapeString(markup)+"</td>")
	assert.Contains(t, page, "No verdict")

	saved, err := base64.StdEncoding.DecodeString(html.UnescapeString(regexp.MustCompile(`;base64,([^"]*)"`).FindStringSubmatch(page)[1]))
	require.NoError(t, err)
	file, err := p.File()
	require.NoError(t, err)
	assert.Equal(t, file, string(saved))
}
