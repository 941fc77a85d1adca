//go:build system && unix

package main

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFailureIsReportedWithItsCommand(t *testing.T) {
	newCheckout(t)
	kinds := []kind{{"seeds", "seeds", 1, []job{{"small", 2, "test ^$SIZE != ^8"}}}, {"full", "", 1, []job{{"a", 1, "true"}}}}
	var out strings.Builder
	require.Equal(t, 1, search(t.Context(), kinds, []string{"-budget=1h"}, &out), "%s", &out)
	require.Contains(t, out.String(), "covered:\n  seeds      0 of 1 jobs, 6 seeds\n  full       1 of 1 jobs\n")
	again := regexp.MustCompile(`FAILED: seeds/small: (.*)`).FindStringSubmatch(out.String())[1]
	require.EqualError(t, exec.Command("sh", "-c", again).Run(), "exit status 1")

	require.Zero(t, search(t.Context(), kinds, []string{"-share=a"}, &out), "%s", &out)
}

func TestTheBudgetCutsAJobOffAndDoesNotCountIt(t *testing.T) {
	newCheckout(t)
	kinds := []kind{{"full", "", 1, []job{{"endless", 1, "sleep 3600"}}}}
	var out strings.Builder
	require.Equal(t, 1, search(t.Context(), kinds, []string{"-budget=100ms"}, &out))
	require.Contains(t, out.String(), "0 of 1 jobs\nno job has ended")
	require.NoFileExists(t, failuresFile)
}
