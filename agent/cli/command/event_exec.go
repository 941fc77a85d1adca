package command

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"concord/agent/cli/client"
	"concord/agent/daemon/rexec"
	"concord/catalog/userevent"
	"concord/internal/sys/sleep"
)

// execution is a command that runs on agents, from the sender's view.
type execution struct {
	c       *call
	session *client.Session // holds all keys, so that they vanish if this program is killed
	base    string          // the prefix in the KV store
	wait    time.Duration
	verbose bool

	seen                   map[string]bool // keys
	acked, exited, badExit int
}

func remoteExec(fs *flag.FlagSet) func(*call) error {
	var filter eventFilter
	filter.flags(fs)
	prefix := fs.String("prefix", "_rexec", "Prefix in the KV store to use for request data.")
	shell := fs.Bool("shell", true, "Use a shell to run the command.")
	wait := fs.Duration("wait", 2*time.Second, "Period to wait with no responses before giving up. Commands keep running.")
	waitRepl := fs.Duration("wait-repl", 200*time.Millisecond, "Period to wait for replication before firing event.")
	verbose := fs.Bool("verbose", false, "Enables verbose output.")
	return func(c *call) error {
		spec, err := c.execSpec(*shell)
		switch {
		case err != nil:
			return err
		case filter.check() != nil:
			return filter.check()
		case *prefix == "" || *wait <= 0 || *waitRepl < 0:
			return badUsage("-prefix must not be empty, -wait must be positive and -wait-repl not negative")
		}
		if err := c.reach("/v1/agent/self"); err != nil {
			return err
		}
		spec.Wait = *wait
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		session, err := c.api.NewSession("Remote Exec", "delete")
		if err != nil {
			return fmt.Errorf("Failed to create session: %w", err)
		}
		x := &execution{c: c, session: session, base: path.Join(*prefix, session.ID), wait: *wait, verbose: *verbose,
			seen: map[string]bool{}}
		return x.run(ctx, spec, rexec.Event{Prefix: *prefix, Session: session.ID}, filter, *waitRepl)
	}
}

// execSpec is the job that the arguments describe.
func (c *call) execSpec(shell bool) (rexec.Spec, error) {
	switch {
	case len(c.args) == 0:
		return rexec.Spec{}, missing("Must specify a command to execute")
	case len(c.args) == 1 && c.args[0] == "-":
		text, err := io.ReadAll(c.stdin)
		if err == nil && len(text) == 0 {
			return rexec.Spec{}, badUsage("Must specify a script on standard input")
		}
		return rexec.Spec{Script: text}, err
	case shell:
		return rexec.Spec{Command: strings.Join(c.args, " ")}, nil
	}
	return rexec.Spec{Args: c.args}, nil
}

// run sends the job, shows the results, and deletes the job in the end. Agents that still run it then drop its output.
func (x *execution) run(ctx context.Context, spec rexec.Spec, e rexec.Event, filter eventFilter, waitRepl time.Duration) (err error) {
	job, err := json.Marshal(spec)
	if err != nil {
		return err
	}
	defer func() {
		if failed := x.session.End(); failed != nil && err == nil {
			err = fmt.Errorf("Failed to destroy session: %w", failed)
		}
	}()
	if _, err := x.c.api.Do(http.MethodPut, kvPath(x.base+"/job"), url.Values{"acquire": {x.session.ID}},
		job); err != nil {
		return fmt.Errorf("Failed to create job file: %w", err)
	}
	defer func() {
		if _, failed := x.c.api.Do(http.MethodDelete, kvPath(x.base), url.Values{"recurse": {""}}, nil); failed != nil && err == nil {
			err = fmt.Errorf("Failed to cleanup: delete the keys below %s: %w", x.base, failed)
		}
	}()
	x.say("Uploaded remote execution spec")
	if !sleep.For(ctx, waitRepl) {
		return exit(1)
	}
	payload, err := json.Marshal(e)
	if err != nil {
		return err
	}
	id, err := x.c.fire(userevent.RemoteExec, payload, filter)
	if err != nil {
		return fmt.Errorf("Failed to fire event: %w", err)
	}
	x.say("Fired remote execution event: " + id)
	err = x.follow(ctx)
	if x.exited < x.acked {
		x.c.ui.Warn(fmt.Sprintf("The command may still be running on %d node(s).", x.acked-x.exited))
	}
	return err
}

func (x *execution) say(text string) {
	if x.verbose {
		x.c.ui.Output(text)
	}
}

// follow shows the agents' output. It ends when all agents that began have ended, and no other begins for a while.
func (x *execution) follow(ctx context.Context) error {
	start := time.Now()
	last, index := start, uint64(0)
	for {
		patience := x.wait
		if x.acked > x.exited {
			patience *= 2
		}
		left := patience - time.Since(last)
		if left <= 0 {
			return x.finish(start)
		}
		keys, next, err := x.keys(ctx, index, left)
		switch {
		case ctx.Err() != nil:
			return exit(1)
		case err != nil:
			return fmt.Errorf("Failed to read the results: %w", err)
		}
		index = next
		for _, key := range keys {
			if x.seen[key] {
				continue
			}
			if err := x.show(ctx, strings.TrimPrefix(key, x.base+"/")); err != nil {
				return err
			}
			x.seen[key], last = true, time.Now()
		}
	}
}

// keys lists the keys of the job. A node's output comes before its end.
func (x *execution) keys(ctx context.Context, index uint64, wait time.Duration) (keys []string, next uint64, err error) {
	body, next, err := x.c.api.Watch(ctx, kvPath(x.base+"/"), url.Values{"keys": {""}}, index, wait)
	if err != nil {
		return nil, 0, err
	}
	err = json.Unmarshal(bytes.TrimSpace(body), &keys)
	slices.SortFunc(keys, func(a, b string) int {
		late := func(key string) int { return map[bool]int{true: 1}[path.Base(key) == "exit"] }
		return cmp.Or(late(a)-late(b), strings.Compare(a, b))
	})
	return keys, next, err
}

// show shows a key: NODE/ack, NODE/out/00000 or NODE/exit.
func (x *execution) show(ctx context.Context, key string) error {
	node, what, ok := strings.Cut(key, "/")
	if !ok {
		return nil // the job
	}
	if what == "ack" {
		x.acked++
		x.say(fmt.Sprintf("==> %s: acknowledged", node))
		return nil
	}
	value, _, err := x.c.api.Watch(ctx, kvPath(x.base+"/"+key), url.Values{"raw": {""}}, 0, 0)
	if err != nil {
		return fmt.Errorf("Failed to read %s: %w", key, err)
	}
	switch {
	case strings.HasPrefix(what, "out/") && len(value) == 0:
		x.say(fmt.Sprintf("==> %s: still running", node))
	case strings.HasPrefix(what, "out/"):
		for _, text := range strings.Split(string(value), "\n") {
			x.c.value(fmt.Sprintf("    %s: %s", line(node), text))
		}
	case what == "exit":
		x.exited++
		code, err := strconv.Atoi(string(value))
		if err != nil || code != 0 {
			x.badExit++
		}
		x.c.ui.Output(fmt.Sprintf("==> %s: finished with exit code %s", node, value))
	}
	return nil
}

func (x *execution) finish(start time.Time) error {
	x.c.ui.Output(fmt.Sprintf("%d / %d node(s) completed / acknowledged", x.exited, x.acked))
	x.say(fmt.Sprintf("Completed in %.2f seconds", time.Since(start).Seconds()))
	if x.acked == 0 {
		x.c.hint("No node acknowledged: check that an agent matches the filters and has disable_remote_exec = false.")
	}
	if x.badExit > 0 || x.exited < x.acked {
		return exit(2)
	}
	return nil
}
