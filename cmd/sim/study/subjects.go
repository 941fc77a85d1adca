package study

import (
	"concord/sim/study"
	"concord/sim/study/agentstudy"
	"concord/sim/study/gossipstudy"
	"concord/sim/study/raftstudy"
)

// Subjects are all that can be studied.
var Subjects = []*study.Subject{gossipstudy.Subject, raftstudy.Subject, agentstudy.Subject}
