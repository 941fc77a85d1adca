package node_test

import (
	"concord/agent/node"
	"concord/agent/node/recovery"
)

func init() { node.ReplaceConfiguration = recovery.Replace }
