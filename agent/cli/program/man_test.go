package program

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/cli/clitest"
	"concord/internal/version"
)

func TestManual(t *testing.T) {
	t.Parallel()
	require.Equal(t, `.TH CONCORD\-DIG 1 "" "Concord 1"
.SH NAME
concord\-dig \- Digs
.SH SYNOPSIS
concord dig HOLE
.SH DESCRIPTION
.PP
Digs a hole. It\(aqs
\&.hidden from C:\eall.
.PP
.RS 4
.nf
$ concord dig \-deep
.fi
.RE
.PP
.SH OPTIONS
.PP
.TP
\fB\-deep\fR
Digs deeper.
`, manual("concord-dig", "1", "Digs", `Usage: concord dig HOLE

  Digs a hole. It's
  .hidden from C:\all.

      $ concord dig -deep

Options:

  -deep
     Digs deeper.
`))
}

// The page of the program names every command, and every command has a page.
func TestManuals(t *testing.T) {
	t.Parallel()
	commands := allCommands(new(clitest.UI))
	pages := manuals("concord", commands)
	require.Len(t, pages, len(commands)+1)
	for name := range commands {
		require.Contains(t, pages["concord.1"], "\n\\fB"+roff(name)+"\\fR\n")
		page := pages["concord-"+strings.ReplaceAll(name, " ", "-")+".1"]
		require.Contains(t, page, "\n.SH SYNOPSIS\n"+roff(version.Program()+" "+name), name)
	}
}
