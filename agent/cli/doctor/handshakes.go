package doctor

const handshakes = "/v1/agent/handshakes"

var handshakeRule = rule{"handshake-fails", Problem,
	"An agent and a running server cannot open new TLS connections, although old ones may still work.",
	failingHandshakes, nil,
	"Restart no agent. Put back the certificate, key and ca_file that worked at the agent that you have changed, or " +
		"replace a certificate that has expired, and run 'PROGRAM reload' there. To change the CA, first add the new " +
		"one to ca_file at all agents, and reload them."}

func failingHandshakes(c *cluster) (out []string) {
	for _, v := range c.views {
		if v.self.Config.Server && v.leader == "" {
			continue // certificate-refused tells of that
		}
		for _, h := range v.handshakes {
			out = append(out, h.Describe(v.name()))
		}
	}
	return out
}
