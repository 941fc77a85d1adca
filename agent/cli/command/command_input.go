package command

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"concord/catalog/entry/entrytext"
	"concord/internal/text/usertext"
)

// content is an argument, or the text of a file (@FILE) or of standard input (-). With usertext.ErrEncoding, it
// returns the text, too.
func (c *call) content(arg string) (string, error) {
	name, isFile := strings.CutPrefix(arg, "@")
	var text []byte
	var err error
	switch {
	case arg == "-":
		if text, err = io.ReadAll(c.stdin); err != nil {
			return "", fmt.Errorf("Failed to read stdin: %w", err)
		}
	case isFile:
		if text, err = os.ReadFile(name); err != nil {
			return "", fmt.Errorf("Failed to read file: %w", err)
		}
	default:
		return arg, nil
	}
	text, err = usertext.Decode(text)
	return string(text), in(name, err)
}

// rules are those of a policy: an argument, or the text of a file.
func (c *call) rules(arg string) (string, error) {
	file, isFile := strings.CutPrefix(arg, "@")
	if !isFile && arg != "-" {
		return arg, nil
	}
	text, err := c.document(file)
	if err != nil {
		return "", err
	}
	text, err = entrytext.Rules(text)
	return text, in(file, err)
}

// in names the file that an error is about, unless it is standard input.
func in(file string, err error) error {
	if err == nil || file == "-" {
		return err
	}
	return fmt.Errorf("%s: %w", file, err)
}

var errEmpty = errors.New("it is empty")

// document reads a file that has to have something in it, or standard input with -.
func (c *call) document(file string) (string, error) {
	arg := file
	if file != "-" {
		arg = "@" + file
	}
	text, err := c.content(arg)
	if err == nil && strings.TrimSpace(text) == "" {
		if file == "-" {
			file = "standard input"
		}
		err = in(file, errEmpty)
	}
	return text, err
}
