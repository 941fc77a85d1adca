package logging

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
)

func TestOneLineForEachEntry(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	log := New(hclog.Info, false, &out)
	err := errors.Join(errors.New("2 errors occurred:\n\t* a  b\n\t* c\n\n"), errors.New("d"))
	log.Named("x").With("w", "1\n2").Warn("agent: failed", "error", err, "n", 1)
	require.Regexp(t, `^\S+ \[WARN\]  x: agent: failed: w="1; 2" error="2 errors occurred: a b; c; d" n=1\n$`,
		out.String())
}

// In JSON, each entry has its component in a field, whichever way its writer named it.
func TestModules(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	log := New(hclog.Info, true, &out)
	log.Info("agent: Caught", "signal", "hangup")
	log.Named("agent").Info("Synced service", "service", "web")
	log.Info("Two: words")
	for i, want := range []string{`"@message":"Caught","@module":"agent","@timestamp":"\S+","signal":"hangup"`,
		`"@message":"Synced service","@module":"agent","@timestamp":"\S+","service":"web"`,
		`"@message":"Two: words","@timestamp"`} {
		require.Regexp(t, want, strings.Split(out.String(), "\n")[i])
	}
}

func TestFollow(t *testing.T) {
	t.Parallel()
	var own, warnings, all bytes.Buffer
	log := New(hclog.Info, false, &own)
	endWarnings := Follow(log.Named("x"), hclog.Warn, true, &warnings)
	endAll := Follow(log, hclog.Trace, false, &all)
	log.Named("x").With("a", 1).Debug("one")
	log.Warn("two\tlines", "error", "a\nb")
	endWarnings()
	log.Warn("three")
	endAll()
	log.Debug("four")
	require.Regexp(t, `^\S+ \[WARN\]  two\tlines: error="a; b"\n\S+ \[WARN\]  three\n$`, own.String())
	require.Regexp(t, `^{"@level":"warn","@message":"two\\tlines","@timestamp":"\S+","error":"a; b"}\n$`,
		warnings.String())
	require.Regexp(t, `^\S+ \[DEBUG\] x: one: a=1\n\S+ \[WARN\]  two\tlines: error="a; b"\n\S+ \[WARN\]  three\n$`,
		all.String())
	Follow(hclog.NewNullLogger(), hclog.Trace, false, &all)()
}

// pipe is a writer whose reader can stop reading, or go away.
type pipe struct {
	sync.Mutex
	bytes.Buffer
	fails   error
	entered chan struct{} // told of each write before it waits for the lock
}

func (p *pipe) Write(b []byte) (int, error) {
	err := p.fails
	p.entered <- struct{}{}
	p.Lock()
	defer p.Unlock()
	if err != nil {
		return 0, err
	}
	return p.Buffer.Write(b)
}

func notice(w io.Writer, n int) { fmt.Fprintf(w, "%d lines lost\n", n) }

func TestOutletDoesNotWaitForTheReader(t *testing.T) {
	t.Parallel()
	p := &pipe{entered: make(chan struct{}, 100)}
	o := NewOutlet(notice)
	w := o.To(p)
	p.Lock()
	fmt.Fprintln(w, "first")
	<-p.entered // the outlet waits for the reader from now on
	line := strings.Repeat("x", 1023) + "\n"
	for range maxPending/len(line) + 7 {
		n, err := io.WriteString(w, line)
		require.NoError(t, err)
		require.Equal(t, len(line), n)
	}
	p.Unlock()
	<-p.entered
	o.Close(time.Minute)
	want := "first\n7 lines lost\n" + strings.Repeat(line, maxPending/len(line))
	require.True(t, want == p.String(), "%d bytes instead of %d", p.Len(), len(want))
	fmt.Fprintln(w, "after the end")
}

func TestOutletOutlivesItsReader(t *testing.T) {
	t.Parallel()
	p := &pipe{entered: make(chan struct{}, 100), fails: errors.New("no space left on device")}
	o := NewOutlet(notice)
	w := o.To(p)
	fmt.Fprint(w, "one\ntwo\n")
	<-p.entered
	p.fails = nil
	fmt.Fprintln(w, "three")
	o.Close(time.Minute)
	require.Equal(t, "2 lines lost\nthree\n", p.String())
}

func TestOutletEndsThoughNobodyReads(t *testing.T) {
	t.Parallel()
	p := &pipe{entered: make(chan struct{}, 100)}
	p.Lock()
	o := NewOutlet(notice)
	fmt.Fprintln(o.To(p), "stuck")
	<-p.entered
	closed := make(chan struct{})
	go func() {
		o.Close(time.Millisecond)
		close(closed)
	}()
	select {
	case <-closed:
	case <-time.After(time.Minute):
		t.Fatal("Close waits for the reader")
	}
	require.Empty(t, p.String(), "the write is still stuck")
	p.Unlock()
	<-o.done
	require.Equal(t, "stuck\n", p.String())
}

func TestOnlyControlCharactersAreEscaped(t *testing.T) {
	t.Parallel()
	const spelt = "山田\u3000太郎\u200d"
	for _, json := range []bool{false, true} {
		var out strings.Builder
		New(hclog.Info, json, &out).Info("a\u009b", "name", spelt+"\u202e")
		require.Contains(t, out.String(), `a\u009b`)
		require.Contains(t, out.String(), spelt+`\u202e`)
	}
}
