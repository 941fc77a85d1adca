// Package clitest keeps what commands write, for tests.
package clitest

import "sync"

// UI is a cli.UI that may be read while a command writes.
type UI struct {
	mu        sync.Mutex
	out, errs string
}

func (u *UI) Output(text string) { u.add(&u.out, text+"\n") }
func (u *UI) Warn(text string)   { u.Error(text) }
func (u *UI) Error(text string)  { u.add(&u.errs, text+"\n") }

// Stdout is the output so far, and Stderr the warnings and errors.
func (u *UI) Stdout() string { return u.add(&u.out, "") }
func (u *UI) Stderr() string { return u.add(&u.errs, "") }

func (u *UI) add(to *string, text string) string {
	u.mu.Lock()
	defer u.mu.Unlock()
	*to += text
	return *to
}
