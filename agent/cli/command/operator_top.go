package command

import (
	"cmp"
	"flag"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/term"

	"concord/agent/api/endpoint"
	"concord/agent/daemon/tally"
	"concord/agent/wire"
)

var topVerbs = []verb{{
	name: "operator top", usage: "[options]", synopsis: "Shows the clients that load the servers",
	about: "Shows requests, bytes, refusals and waiting queries by client, merged from all servers. It needs\n  " +
		"operator:read, and no leader. In a terminal it refreshes until you press Ctrl-C.\n  'PROGRAM doctor' prints the " +
		"config entry that limits a dominant client.",
	example: "operator top -by=token -window=15m", setup: top,
}}

// clearScreen moves the cursor home, and erases the terminal.
const clearScreen = "\x1b[H\x1b[2J"

func top(fs *flag.FlagSet) func(*call) error {
	by := fs.String("by", "client", "Group by client, agent, address, token, method or name.")
	window := fs.String("window", "1m", "The time that the counts cover: 10s, 1m or 15m.")
	rows := fs.Int("n", 20, "The number of rows in the table. 0 shows all.")
	once := fs.Bool("once", false, "Print once and exit, as when the output is not a terminal.")
	interval := fs.Duration("interval", 2*time.Second, "The time between refreshes.")
	format := fs.String("format", "pretty", "Output format: pretty or json. JSON has all rows, and is printed once.")
	asJSON := fs.Bool("json", false, "The same as -format=json.")
	return func(c *call) error {
		switch {
		case *format != "pretty" && *format != "json":
			return badUsage("-format must be pretty or json, not %q", *format)
		case *rows < 0:
			return badUsage("-n must not be negative")
		case *interval < 100*time.Millisecond:
			return badUsage("-interval must be at least 100ms")
		}
		var report endpoint.ClientReport
		var tokens authors
		read := func() error {
			report = endpoint.ClientReport{}
			if err := c.api.Get("/v1/operator/clients", url.Values{"by": {*by}, "window": {*window}}, &report); err != nil {
				return fmt.Errorf("Error reading the clients: %w", err)
			}
			return nil
		}
		err := read()
		if err != nil {
			return err
		}
		if *asJSON || *format == "json" {
			return c.printJSON(report, "  ")
		}
		if *once || !term.IsTerminal(int(os.Stdout.Fd())) {
			c.showClients(&report, *rows, &tokens)
			return nil
		}
		for ; ; err = read() { // the agent may be in trouble, so a failure is no reason to end
			if c.raw(clearScreen + time.Now().Format(time.TimeOnly)); err != nil {
				c.ui.Error(err.Error())
			} else {
				c.showClients(&report, *rows, &tokens)
			}
			time.Sleep(*interval)
		}
	}
}

func (c *call) showClients(r *endpoint.ClientReport, most int, tokens *authors) {
	rate := func(n uint64) string { return perSecond(float64(n) / max(r.Seconds, 1)) }
	bytes := func(n uint64) string { return perSecond(float64(n) / 1024 / max(r.Seconds, 1)) }
	c.ui.Output(fmt.Sprintf("Last %.0f s on %s: %s requests/s, %s KiB/s, %s refused/s, %d waiting", r.Seconds,
		line(strings.Join(r.Servers, ", ")), rate(r.Total.Requests), bytes(r.Total.Bytes), rate(r.Total.Refusals),
		r.Total.Waiting))
	for _, m := range r.Missing {
		c.ui.Warn(line(fmt.Sprintf("The clients of %s are missing: %s.", m.Server, m.Error)))
	}
	if len(r.Clients) == 0 {
		c.ui.Output("No client has made a request.")
		return
	}
	table := [][]string{{"Share", "Req/s", "KiB/s", "Refused/s", "Waiting", "Agent", "Address", "Token", "Method", "Name",
		"User-Agent"}}
	shown := r.Clients[:min(len(r.Clients), cmp.Or(most, len(r.Clients)))]
	for _, row := range shown {
		token := cmp.Or(row.Accessor, "-")
		if token != wire.Several && token != wire.UnknownToken {
			if d := tokens.description(c.api, row.Accessor); d != "" {
				token += fmt.Sprintf(" %.32q", d)
			}
		}
		table = append(table, []string{fmt.Sprintf("%.0f%%", 100*row.Share), rate(row.Requests), bytes(row.Bytes),
			rate(row.Refusals), strconv.FormatUint(row.Waiting, 10), row.Agent, cmp.Or(row.Address, "-"),
			token, row.Method, cmp.Or(wire.Printable(tally.InWords(row.Name), 40), "-"),
			cmp.Or(wire.Printable(row.UserAgent, 32), "-")})
	}
	c.ui.Output("")
	if c.table(table); len(shown) < len(r.Clients) {
		c.ui.Output(fmt.Sprintf("%d more rows: -n=0 shows all.", len(r.Clients)-len(shown)))
	}
}

// perSecond writes small rates with a decimal, so that a quiet client does not look silent.
func perSecond(rate float64) string {
	if rate > 0 && rate < 10 {
		return fmt.Sprintf("%.1f", max(rate, 0.1))
	}
	return fmt.Sprintf("%.0f", rate)
}
