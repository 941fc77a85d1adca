package recorded

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"unicode/utf8"

	"concord/internal/text/usertext"
)

// input is a text that is read one character at a time, however an editor saved it. Each line ends with \n.
type input struct {
	ctx  context.Context
	from *bufio.Reader
	c    rune  // the next character, or eof
	line int   // of c
	size int   // the bytes so far
	err  error // why the text ended early
	word []byte
}

const (
	eof      = -1
	maxFile  = 1 << 30 // bytes
	headSize = 1 << 16 // bytes that tell the format; the context is looked at as often
)

var errLarge = fmt.Errorf("the file has more than %d MiB: split it by key", maxFile>>20)

// readFile gives the text of a file to a reader.
func readFile(ctx context.Context, path string, read func(*input) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if info, _ := f.Stat(); info != nil && info.Size() > maxFile {
		err = errLarge
	} else {
		err = readText(ctx, f, read)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func readText(ctx context.Context, from io.Reader, read func(*input) error) error {
	in := &input{ctx: ctx, line: 1, from: bufio.NewReaderSize(usertext.NewReader(from), headSize)}
	in.next()
	if err := read(in); in.err == nil {
		return err
	}
	return in.err
}

// next removes a character, and returns it.
func (in *input) next() rune {
	taken := in.c
	if taken == eof {
		return eof
	} else if taken == '\n' {
		in.line++
	}
	c, n, err := in.from.ReadRune()
	in.size += n
	switch {
	case err == io.EOF:
		c = eof
	case err != nil:
		in.err = err
	case c == 0 || c == utf8.RuneError && n == 1:
		in.err = fmt.Errorf("line %d is not text in UTF-8: unpack the file, or save it as UTF-8", in.line)
	case in.size > maxFile:
		in.err = errLarge
	case in.size%headSize < n && in.ctx.Err() != nil:
		in.err = fmt.Errorf("line %d, after %d MiB: %w", in.line, in.size>>20, context.Cause(in.ctx))
	case c == '\r':
		if c = '\n'; in.follows('\n') {
			in.from.Discard(1)
		}
	}
	if in.c = c; in.err != nil {
		in.c = eof
	}
	return taken
}

// follows tells whether this is the character after c.
func (in *input) follows(c byte) bool {
	ahead, _ := in.from.Peek(1)
	return len(ahead) == 1 && ahead[0] == c
}

// head is the beginning of the rest of the text.
func (in *input) head() []byte {
	if in.c == eof {
		return nil
	}
	ahead, _ := in.from.Peek(headSize)
	return append(utf8.AppendRune(nil, in.c), ahead...)
}

func (in *input) skip(while func(rune) bool) {
	for in.c != eof && while(in.c) {
		in.next()
	}
}

// take removes characters, and returns them. They are valid until the next call.
func (in *input) take(while func(rune) bool) []byte {
	in.word = in.word[:0]
	for in.c != eof && while(in.c) {
		in.word = utf8.AppendRune(in.word, in.next())
	}
	return in.word
}

func isSpace(c rune) bool     { return c == ' ' || c == '\t' || c == '\n' }
func isSeparator(c rune) bool { return isSpace(c) || c == ',' }
func inLine(c rune) bool      { return c != '\n' }

// quoting follows the strings of JSON and EDN through a text.
type quoting struct{ within, escaped bool }

// see tells whether the next character belongs to a string.
func (q *quoting) see(c rune) bool {
	was := q.within
	q.within = q.within != (c == '"' && !q.escaped)
	q.escaped = was && c == '\\' && !q.escaped
	return was || q.within
}
