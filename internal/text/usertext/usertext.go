// Package usertext turns the files that people write into text. It reads UTF-8, and UTF-16 with a byte order mark.
package usertext

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrEncoding tells that a file has another encoding, or is no text.
var ErrEncoding = errors.New("this is not text in UTF-8: save the file as UTF-8")

// NewReader returns the text of r in UTF-8, without a mark. It is for long files, whose readers call Check.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Check returns ErrEncoding unless a part of the output of NewReader is text.
func Check(text []byte) error {
	if bytes.IndexByte(text, 0) >= 0 || !utf8.Valid(text) {
		return ErrEncoding
	}
	return nil
}

// Decode returns the text of a file's content. With ErrEncoding it returns the text too, and the error names the line.
func Decode(file []byte) ([]byte, error) {
	text, err := io.ReadAll(NewReader(bytes.NewReader(file)))
	if err != nil {
		return nil, err
	}
	text = bytes.TrimLeft(endLinesAtCR(text), "\ufeff")
	text = bytes.ReplaceAll(text, []byte("\n\ufeff"), []byte("\n")) // joined files have more marks
	number := 0
	for line := range bytes.Lines(text) {
		if number++; Check(line) != nil {
			return text, fmt.Errorf("line %d: %w", number, ErrEncoding)
		}
	}
	return text, nil
}

// findCR also finds strings, which may have a CR, and comments, which may have a quote.
var findCR = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"|(?:#|//)[^\r\n]*|\r\n?`)

// endLinesAtCR turns a lone CR into LF, because a comment would hide the lines after it. Beside LFs, a CR in a string stays.
func endLinesAtCR(text []byte) []byte {
	switch {
	case bytes.Count(text, []byte("\r")) == bytes.Count(text, []byte("\r\n")):
		return text
	case !bytes.Contains(text, []byte("\n")):
		return bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	return findCR.ReplaceAllFunc(text, func(found []byte) []byte {
		if string(found) == "\r" {
			return []byte("\n")
		}
		return found
	})
}

// ReadFile is Decode for the file at a path. Its errors name the file.
func ReadFile(path string) ([]byte, error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := Decode(file)
	if err != nil {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return text, err
}

// ReadPEM is ReadFile for certificates and keys. The comments around their blocks may have any encoding.
func ReadPEM(path string) ([]byte, error) {
	text, err := ReadFile(path)
	if bytes.Contains(text, []byte("-----BEGIN ")) {
		return text, nil
	}
	return text, err
}
