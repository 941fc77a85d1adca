package command

import (
	"crypto/rand"
	"flag"
	"time"

	"concord/agent/daemon/admission"
)

var inviteVerbs = []verb{
	{name: "invite", offline: true, usage: "-data-dir=DIR [options]",
		synopsis: "Creates a temporary join secret for a secure cluster",
		about: "Prints a new join secret for a cluster that runs with -secure, and revokes the previous one. Run it on a " +
			"server. Start the new agents with the secret, and with the address of that server in -retry-join. A " +
			"client agent that was revoked, or is of another secure cluster, needs only a restart with it, and keeps " +
			"its services.",
		example: "invite -data-dir=/var/lib/concord -for=10m", setup: invite},
}

func invite(fs *flag.FlagSet) func(*call) error {
	dir := fs.String("data-dir", "", "Data directory of a server of the cluster.")
	during := fs.Duration("for", 10*time.Minute,
		"Time after which the secret expires, up to 24h; 0s: only revoke the current secret.")
	servers := fs.Bool("server", false, "Admit servers as well as client agents.")
	return func(c *call) error {
		switch {
		case *dir == "":
			return badUsage("Missing -data-dir: give the data directory of a server")
		case *during < 0 || *during > admission.MaxInvitation:
			return badUsage("-for: %v must be between 0s and %v", *during, admission.MaxInvitation)
		}
		if err := actAsOwner(*dir); err != nil {
			return err
		}
		var s admission.Secret
		rand.Read(s[:])
		err := admission.In(*dir).Invite(admission.Invitation{Secret: s.Text(), Until: time.Now().Add(*during),
			Servers: *servers})
		if err == nil && *during > 0 {
			c.ui.Output(s.Text())
		}
		return err
	}
}
