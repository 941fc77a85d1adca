# The settings of this host's agent. docs/configuration.md of Concord has them all. After a change, try it and reload:
#
#     concord validate /etc/concord.d && systemctl reload concord-server

# The units let an agent write here, and to /var/log/concord.
data_dir = "/var/lib/concord"

# Of servers, which also say how many of them form a new cluster.
# server = true
# bootstrap_expect = 3

# Also of servers: one that is away keeps its vote, unless this many voters remain. The units set 3. Only a new cluster
# takes it. In any other, run "concord operator autopilot set-config -min-quorum=3".
# autopilot { min_quorum = 3 }

# Some servers, or a name that DNS has for them.
# retry_join = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]

# The address that other agents reach this one at, where the host has several.
# advertise_addr = "{{ GetPrivateIP }}"

# The same key for all agents, from "concord keygen".
# encrypt = ""

# The web UI, at http://127.0.0.1:8500/ui/.
# ui_config { enabled = true }
