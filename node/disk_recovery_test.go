package node_test

import (
	"concord/node"
	"concord/node/recovery"
)

func init() { node.ReplaceConfiguration = recovery.Replace }
