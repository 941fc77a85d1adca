package agenttest

import (
	"time"

	"github.com/stretchr/testify/require"
)

const loggedRollbackRemedy = "start the other servers, and open the server port in both directions; if they are too " +
	"few, see 'A server was rolled back' in the outage guide"

var rollbackRemedies = []remedy{
	{"rolled-back", "Start all servers, and ask the doctor again. If there is still no leader, stop all servers. Run " +
		"'operator raft recover' on each server that was not rolled back, with one -peer for each of those, and start " +
		"them as it says. Then start the others with empty data directories. If those have accepted writes since the " +
		"rollback, first read 'A server was rolled back' in the outage guide." + inviteText, []way{
		{"start the other servers", onlyOpen, func(o *operator) {
			o.form()
			leader, followers := o.leader(), o.followers()
			o.rollBack(followers[:2], leader)
			o.logs(followers[2], loggedRollbackRemedy)
			o.consult(followers[2])
			o.start(leader)
		}},
		{"recover the servers that were not rolled back", unreplaced, func(o *operator) {
			o.form()
			leader, followers := o.leader(), o.followers()
			reverted := followers[:3]
			o.rollBack(reverted)
			o.logs(leader, loggedRollbackRemedy)
			o.consult(leader)
			each(reverted, (*Agent).Stop)
			refusal, code := reverted[0].CLI(words(recoverCommand(o.servers...), "DIR", reverted[0].DataDir)...)
			require.NotZero(o, code)
			require.Contains(o, refusal, "this server's disk was rolled back")
			o.recover(recoverCommand(leader, followers[3]), leader, followers[3])
			o.startEmpty(reverted...)
		}},
	}},
}

// rollBack takes images of some servers, makes a write, and starts them from their images. Others may crash meanwhile.
func (o *operator) rollBack(reverted []*Agent, crashed ...*Agent) {
	var restores []func()
	each(reverted, func(a *Agent) { restores = append(restores, a.freezeData()) })
	o.write(o.leader(), "after-the-images")
	time.Sleep(2 * time.Second) // until a heartbeat has made all servers witnesses
	each(reverted, (*Agent).Crash)
	each(crashed, (*Agent).Crash)
	for _, restore := range restores {
		restore()
	}
	o.start(reverted...)
}
