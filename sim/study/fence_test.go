package study

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMarkdownFence(t *testing.T) {
	t.Parallel()
	const clean = "subject: raft\ntitle: |\n  ```\n  $1\n  ```\nseeds: 3\n"
	want, err := Parse(clean)
	require.NoError(t, err)
	for _, text := range []string{"```yaml\n" + clean + "```\n", "\n```\n" + clean + "```", "~~~~ yaml\n" + clean + "~~~~\n\n"} {
		got, err := Parse(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got)
	}
	for text, cause := range map[string]string{
		"Here it is:\n\n```yaml\n" + clean + "```\n": "line 3: this is a Markdown fence",
		"```yaml\n" + clean:                          "line 1: this is a Markdown fence",
		"```yaml\n" + clean + "```\nEnjoy.\n":        "line 1: this is a Markdown fence",
		clean + "```\n":                              "line 7: this is a Markdown fence",
		"```\nsubject: raft\nseds: 3\n```\n":         "line 3: ",
		"@" + clean:                                  "line 1: found character",
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, cause, text)
	}
}
