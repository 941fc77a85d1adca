// Package admission lets agents into a closed cluster (secure = true). The first server makes everything that members
// need. The others get it from a member, and prove with a join secret that they may have it. A client agent that is
// cut off later asks again, and proves its token. DESIGN.md argues why nobody gets in with an expired secret.
package admission

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"concord/agent/internal/nesting"
	"concord/internal/sys/durable"
)

// Folder has what a member keeps. Only the agent's own user may read it.
type Folder string

// In is the folder in an agent's data directory.
func In(dataDir string) Folder { return Folder(filepath.Join(dataDir, "secure")) }

func (f Folder) file(name string) string { return filepath.Join(string(f), name) }

// Authority is the file with the certificate of the authority that makes servers.
func (f Folder) Authority() string { return f.file("ca.pem") }

// Certificate is the file with a server's own certificate, and Key the one with its key.
func (f Folder) Certificate() string { return f.file("server.pem") }

// Key is the file with the key of the certificate.
func (f Folder) Key() string { return f.file("server-key.pem") }

// OperatorToken is the file with the token that may do everything. Only the first server has it, once the token works.
func (f Folder) OperatorToken() string { return f.file("operator-token") }

// NewOperatorToken is the same file before that.
func (f Folder) NewOperatorToken() string { return f.file("operator-token.new") }

func (f Folder) member() string     { return f.file("member.json") } // is written last
func (f Folder) invitation() string { return f.file("invitation.json") }

// Exists tells whether there is anything of a closed cluster. The data directory of concord@secure alone is not.
func (f Folder) Exists() bool {
	signs := []string{string(f)}
	if nesting.HasAgent(string(f)) {
		signs = []string{f.member(), f.Authority(), f.Certificate(), f.Key()}
	}
	return slices.ContainsFunc(signs, func(path string) bool {
		_, err := os.Lstat(path)
		return err == nil
	})
}

// Member is what only members know.
type Member struct {
	Authority string  // the certificate, as PEM
	GossipKey string  // in base64
	Token     string  // the secret of the ACL token for what the agent does itself
	Server    *Server `json:",omitempty"` // nil: a client agent
	Used      string  `json:",omitempty"` // the digest of the last join secret; empty: concord.3 or earlier wrote it
}

// Server is what only servers know, besides.
type Server struct {
	AuthorityKey string // as PEM: it makes servers
	Invitation   Invitation
}

// Member reads what this agent got when it came in; nil: it is no member yet.
func (f Folder) Member() (*Member, error) {
	text, err := os.ReadFile(f.member())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	m := new(Member)
	if err == nil {
		err = json.Unmarshal(text, m)
	}
	if err == nil && (m.Authority == "" || m.GossipKey == "" || m.Token == "") {
		err = errors.New("a required field is missing")
	}
	if err != nil {
		return nil, f.unusableMember(err)
	}
	return m, nil
}

func (f Folder) unusableMember(why error) error {
	return fmt.Errorf("%s: %w: restore the file, or remove it and start the agent with a new invitation; "+
		"a server needs an empty data directory for that", f.member(), why)
}

// Restore writes the file of the authority again if it is lost. Members keep its text in another file, too.
func (f Folder) Restore() error {
	if _, err := os.Lstat(f.Authority()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	m, err := f.Member()
	if err != nil || m == nil {
		return err
	}
	return durable.WriteFile(f.Authority(), []byte(m.Authority))
}

// save keeps what makes this agent a member. After a crash it is either one or not.
func (f Folder) save(m *Member, own Subject) error {
	if err := os.MkdirAll(string(f), 0o700); err != nil {
		return err
	}
	files := [][2]string{{f.Authority(), m.Authority}}
	if m.Server != nil {
		if _, err := f.certify(m, own); err != nil {
			return err
		}
		invitation, err := json.Marshal(&m.Server.Invitation)
		if err != nil {
			return err
		}
		files = append(files, [2]string{f.invitation(), string(invitation)})
	}
	kept := *m
	if m.Server != nil { // the invitation has a file of its own, and ends
		kept.Server = &Server{AuthorityKey: m.Server.AuthorityKey}
	}
	text, err := json.Marshal(&kept)
	if err != nil {
		return err
	}
	for _, file := range append(files, [2]string{f.member(), string(text)}) {
		if err := durable.WriteFile(file[0], []byte(file[1])); err != nil {
			return err
		}
	}
	return durable.SyncDir(filepath.Dir(string(f)))
}

// Invitation lets those in who know its secret.
type Invitation struct {
	Secret  string // as ParseSecret reads it
	Until   time.Time
	Servers bool // may come in, too, and not only client agents
}

// MaxInvitation is how long an invitation may be open.
const MaxInvitation = 24 * time.Hour

// Invite replaces the invitation of a running server. The agent reads the file again for each guest.
func (f Folder) Invite(i Invitation) error {
	text, err := json.Marshal(&i)
	if err != nil {
		return err
	}
	// Keep the file and its owner: the operator may be another user than the agent.
	file, err := os.OpenFile(f.invitation(), os.O_WRONLY|os.O_TRUNC, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s does not belong to a server with secure = true: "+
			"pass the data directory of one in -data-dir",
			filepath.Dir(string(f)))
	} else if err != nil {
		return err
	}
	_, err = file.Write(text)
	return errors.Join(err, file.Sync(), file.Close())
}

// invited returns the invitation that is open now; nil: there is none.
func (f Folder) invited(now time.Time) *Invitation {
	text, err := os.ReadFile(f.invitation())
	i := new(Invitation)
	if err != nil || json.Unmarshal(text, i) != nil || !now.Before(i.Until) || i.Until.Sub(now) > MaxInvitation {
		return nil
	}
	return i
}

// Secret is a join secret.
type Secret [32]byte

// ErrSecret tells that a text is no join secret. It never shows the text.
var ErrSecret = errors.New("the join secret must be 32 random bytes in base64, " +
	"because a chosen password could be guessed: generate one with keygen")

// ParseSecret reads a join secret.
func ParseSecret(text string) (s Secret, err error) {
	raw, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	if err != nil || len(raw) != len(s) {
		return s, ErrSecret
	}
	return Secret(raw), nil
}

// String keeps the secret out of logs.
func (Secret) String() string { return "join secret" }

// GoString does the same.
func (Secret) GoString() string { return "join secret" }

// Text is the secret as ParseSecret reads it.
func (s Secret) Text() string { return base64.StdEncoding.EncodeToString(s[:]) }
