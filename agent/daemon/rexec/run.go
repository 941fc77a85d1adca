package rexec

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"concord/internal/sys/sleep"
	"concord/internal/sys/subprocess"
)

// outputGrace is how long to wait for the output after a command has ended.
const outputGrace = 5 * time.Second

// execute runs the command, and closes its output. The exit code is 255 if the command did not end by itself.
func (j *job) execute(s *Spec, out *output) int {
	ctx, stop := context.WithTimeoutCause(j.x.ctx, MaxTime, errTooLong)
	defer stop()
	err := j.runCommand(ctx, s, out)
	code, remark := 255, ""
	var exit *exec.ExitError
	switch {
	case err == nil:
		code = 0
	case ctx.Err() != nil:
		err = context.Cause(ctx)
		remark = fmt.Sprintf("\nkilled: %v\n", err)
	case !errors.As(err, &exit):
		remark = fmt.Sprintln(err)
	case exit.ExitCode() >= 0:
		code, err = exit.ExitCode(), nil
	}
	if err != nil {
		j.x.log.Warn("agent: remote exec", "job", j.base, "error", err)
	}
	out.close(remark)
	return code
}

// runCommand has its own pipe, and reads it as long as any process has it open. Package exec would close it soon after
// the first process exits, and SIGPIPE would kill those in the background.
func (j *job) runCommand(ctx context.Context, s *Spec, out io.Writer) error {
	cmd, clean, err := command(ctx, s)
	if err != nil {
		return err
	}
	defer clean()
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	reading, stop := context.WithCancel(j.x.ctx)
	context.AfterFunc(reading, func() { r.Close() })
	go func() {
		defer stop()
		_, _ = io.Copy(out, r) // fails when the agent shuts down
	}()
	cmd.Stdout, cmd.Stderr = w, w
	err = cmd.Run()
	w.Close()
	sleep.For(reading, outputGrace)
	return err
}

// command makes the command, in a process group of its own, so that all of it can be killed.
func command(ctx context.Context, s *Spec) (cmd *subprocess.Cmd, clean func(), err error) {
	clean = func() {}
	switch {
	case len(s.Script) > 0:
		name, err := writeScript(s.Script)
		if err != nil {
			return nil, nil, err
		}
		cmd, clean = subprocess.Command(ctx, outputGrace, subprocess.Script(name)...), func() { os.Remove(name) }
	case len(s.Args) > 0:
		cmd = subprocess.Command(ctx, outputGrace, s.Args...)
	default:
		cmd = subprocess.Command(ctx, outputGrace, subprocess.Shell(s.Command)...)
	}
	return cmd, clean, nil
}

// writeScript keeps a script in a file that only this user can read and run. Meanwhile no other command may start: its
// process would hold the file open for a moment, and a file that is open for writing cannot be run.
func writeScript(text []byte) (string, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	f, err := os.CreateTemp("", "rexec*"+subprocess.ScriptSuffix)
	if err != nil {
		return "", err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Chmod(0o700), f.Close()); err != nil {
		os.Remove(f.Name())
		return "", err
	}
	return f.Name(), nil
}
