package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/ca"
)

// credential is what other servers refuse.
type credential string

const (
	oldKey             credential = "old key"
	expiredCertificate credential = "expired certificate"
	foreignCertificate credential = "certificate of another CA"
)

const serverName = "server.dc1.consul"

var (
	refusedKeys         = []setting{{refused: oldKey}, {secure: true, refused: oldKey}}
	refusedCertificates = []setting{{refused: expiredCertificate}, {refused: foreignCertificate}}
)

var refusalRemedies = []remedy{
	{"key-refused", "Do not recover the cluster. Stop the server that has missed a key rotation, give it the files " +
		"serf/*.keyring from the data directory of one that has not, and start it. With secure, it fetches the key by " +
		"itself if the others have a leader.",
		append(waysPastARefusal(refusedKeys[:1], refusedKeys, (*operator).copyKeyrings),
			way{"give the others a leader", refusedKeys[1:], func(o *operator) {
				o.form()
				o.shutOut(o.servers[0])
				lost := o.servers[2:]
				o.drop(lost...)
				time.Sleep(30 * time.Second) // until the survivor has lost its leader
				o.consult(o.servers[0].Start())
				o.bringBack(lost...)
			}})},
	{"certificate-refused", "Do not recover the cluster. Check the clocks. With secure, restart the server: it issues " +
		"its own certificate. Without secure, replace each certificate that has expired " +
		"or is of another CA by one from 'tls cert create -server', and give all servers the same ca_file. Then send " +
		"them SIGHUP, which needs no token.",
		append(waysPastARefusal(refusedCertificates, refusedCertificates, func(o *operator, refused, _ *Agent) {
			o.certify(refused, serverName)
			require.NoError(o, refused.Process().Reload(o.Context()))
		}), way{"restart the server", onlySecure, (*operator).restartWithForeignCertificate})},
}

func (o *operator) restartWithForeignCertificate() {
	o.form()
	a := o.followers()[0]
	authority, _, err := ca.New(ca.Root{CommonName: "Other CA", Valid: 2 * ca.Day}, time.Now())
	require.NoError(o, err)
	pair, err := authority.Issue(ca.Leaf{CommonName: serverName, DNS: []string{serverName}, Valid: ca.Day}, time.Now())
	require.NoError(o, err)
	require.NoError(o, os.WriteFile(filepath.Join(a.DataDir, "secure", "server.pem"), pair.Cert, 0o600))
	require.NoError(o, os.WriteFile(filepath.Join(a.DataDir, "secure", "server-key.pem"), pair.Key, 0o600))
	require.NoError(o, a.Process().Reload(o.Context()))
	a.Host.ResetConnections()
	o.consult(a)
	a.Stop()
	a.Start()
}

// waysPastARefusal repair a server beside a leader, and beside the only other survivor.
func waysPastARefusal(withLeader, withoutLeader []setting, repair func(o *operator, refused, sound *Agent)) []way {
	consult := func(o *operator, at *Agent) {
		o.consult(at)
		require.NotContains(o, fmt.Sprint(at.examine()), "raft recover")
	}
	return []way{
		{"repair the server that returns", withLeader, func(o *operator) {
			o.form()
			o.shutOut(o.servers[0])
			consult(o, o.servers[0].Start())
			repair(o, o.servers[0], o.servers[1])
		}},
		{"repair a survivor, and recover", withoutLeader, func(o *operator) {
			o.form()
			refused, sound := o.servers[0], o.servers[1]
			sound.run("operator", "autopilot", "set-config", "-min-quorum=5") // both stay voters
			o.shutOut(refused)
			o.lose(o.servers[2:]...)
			consult(o, refused.Start())
			consult(o, sound)
			repair(o, refused, sound)
			o.finding, o.text = "quorum-lost", recoverText
			o.consult(sound)
			o.recoverAsAdvised()
		}},
	}
}

// shutOut stops a server, and outdates the credential that the setting names.
func (s *site) shutOut(a *Agent) {
	a.Stop()
	others := without(s.all(), a)
	awaitAlive(lanPool, len(others), others...)
	s.write(others[0], "while-it-was-off")
	others[0].awaitBody("/v1/kv/while-it-was-off?raw&stale", "x")
	if s.refused == oldKey {
		for _, step := range keyRotation(others[0]) {
			s.await("keyring "+step, func() bool { // it fails until the WAN pool has noticed the failure too
				time.Sleep(time.Second)
				_, code := others[0].CLI("keyring", step)
				return code == 0
			})
		}
		return
	}
	authority, issued := s.authority, time.Now().Add(-2*ca.Day)
	var err error
	if s.refused == foreignCertificate {
		issued = time.Now()
		authority, _, err = ca.New(ca.Root{CommonName: "Other CA", Valid: 2 * ca.Day}, issued)
		require.NoError(s, err)
	}
	pair, err := authority.Issue(ca.Leaf{CommonName: serverName, DNS: []string{serverName}, Valid: ca.Day}, issued)
	require.NoError(s, err)
	require.NoError(s, os.WriteFile(filepath.Join(s.dir, a.IP.String()+".pem"), pair.Cert, 0o600))
	require.NoError(s, os.WriteFile(filepath.Join(s.dir, a.IP.String()+"-key.pem"), pair.Key, 0o600))
}

// keyRotation returns the flags of the three commands that replace the gossip key.
func keyRotation(at *Agent) []string {
	fresh := strings.TrimSpace(at.run("keygen"))
	steps := []string{"-install=" + fresh, "-use=" + fresh}
	for old := range get[[]struct{ Keys map[string]int }](at, "/v1/operator/keyring?local-only=true")[0].Keys {
		steps = append(steps, "-remove="+old)
	}
	return steps
}

func (o *operator) copyKeyrings(to, from *Agent) {
	to.Stop()
	files, err := filepath.Glob(filepath.Join(from.DataDir, o.find(o.advice, `the files (\S+)`)[0]))
	require.NoError(o, err)
	for _, file := range files {
		name := strings.TrimPrefix(file, from.DataDir)
		require.NoError(o, os.WriteFile(filepath.Join(to.DataDir, name), []byte(from.file(name)), 0o600))
	}
	to.Start()
}
