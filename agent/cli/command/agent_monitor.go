package command

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

// monitorVerbs: https://developer.hashicorp.com/consul/commands/monitor and .../debug
var monitorVerbs = []verb{
	{name: "monitor", usage: "[options]", synopsis: "Streams the log of an agent",
		about: "Streams the agent's log until you interrupt the command. The level can be more verbose than that of the " +
			"agent's own log.",
		example: "monitor -log-level=debug", setup: followLog},
	{name: "debug", usage: "[options]", synopsis: "Records a debugging archive for operators",
		about: "Records an agent's configuration, members, metrics, log and profiles for some minutes, and writes them to " +
			"an archive. With -also, it records other agents at the same time.",
		example: "debug -duration=1m -capture=logs -capture=metrics", checks: true, setup: debug},
}

func followLog(fs *flag.FlagSet) func(*call) error {
	level := fs.String("log-level", "INFO", "Log level: trace, debug, info, warn or error.")
	asJSON := fs.Bool("log-json", false, "Output logs in JSON format.")
	return func(c *call) error {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		query := url.Values{"loglevel": {*level}}
		if *asJSON {
			query.Set("logjson", "true")
		}
		body, err := c.api.Follow(ctx, "/v1/agent/monitor", query)
		if err != nil {
			return fmt.Errorf("Error starting monitor: %w", err)
		}
		defer body.Close()
		lines := bufio.NewReader(body)
		for {
			line, err := lines.ReadString('\n')
			if line != "" {
				c.ui.Output(strings.TrimSuffix(line, "\n"))
			}
			switch {
			case ctx.Err() != nil:
				return nil
			case err != nil:
				return fmt.Errorf("Remote side ended the monitor! This usually means that the remote side has exited or "+
					"crashed: %w", err)
			}
		}
	}
}
