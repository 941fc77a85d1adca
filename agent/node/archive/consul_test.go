package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	other "github.com/vmihailenco/msgpack/v5"
	"pgregory.net/rapid"

	"concord/agent/node/machine"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/catalog/entry"
	"concord/catalog/entry/entrytext"
	"concord/internal/test/cost"
	"concord/store/memstore"
)

const (
	consul1_8  = "testdata/consul-1.8.snap"
	consul1_22 = "../../test/conformance/recorded/snapshots/full.snap"
)

func restoreFile(t *testing.T, c *cluster, path string) *State {
	f, err := os.Open(path)
	require.NoError(t, err)
	defer f.Close()
	done, err := restoreFrom(context.Background(), c, f, t.TempDir())
	require.NoError(t, err)
	return done
}

func read[T any](t *testing.T, c *cluster, q catalog.Query) T {
	a, _, err := c.m.Read(q)
	require.NoError(t, err)
	return a.Value.(T)
}

// What Consul 1.22 saved is there, with its indexes. What Concord does not serve is told.
func TestArchiveOfConsul(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.put("old", "x")
	done := restoreFile(t, c, consul1_22)
	require.EqualValues(t, 92, done.Index)
	require.Empty(t, done.Missing)

	authority := read[*catalog.Authority](t, c, &catalog.AuthorityQuery{})
	require.Equal(t, "5cb96ffd-975b-579a-14a1-892560fec89d", authority.ID, "the trust domain is that of the cluster")
	require.Equal(t, "consul", authority.Config.Provider)
	require.JSONEq(t, `{"LeafCertTTL": "72h", "IntermediateCertTTL": "8760h", "RootCertTTL": "87600h"}`,
		string(authority.Config.Config))
	require.Len(t, authority.Roots, 1)
	require.Equal(t, authority.RootCert, authority.Roots[0].RootCert)
	require.True(t, authority.Roots[0].Active)
	require.Equal(t, 2036, authority.Roots[0].NotAfter.Year())

	keys := c.dump(t)
	require.Len(t, keys, 52)
	entry := func(key string) *catalog.DirEntry {
		return read[*catalog.DirEntry](t, c, &catalog.KVGetQuery{Key: key})
	}
	require.Equal(t, &catalog.DirEntry{Key: "app/key7", Value: []byte("value 7"), Flags: 7,
		RaftIndex: catalog.RaftIndex{CreateIndex: 29, ModifyIndex: 29}}, entry("app/key7"))
	require.Equal(t, []byte{1, 2, 255}, entry("binary").Value)
	proxies := read[[]*catalog.ServiceNode](t, c, &catalog.ServiceNodesQuery{Service: "web", Mesh: true})
	require.Len(t, proxies, 1)
	require.Equal(t, "postgres", proxies[0].ServiceProxy.Unfold().(catalog.ProxyConfig).Upstreams[0].DestinationName)
	db := read[*catalog.NodeServices](t, c, &catalog.NodeServicesQuery{Node: "db1"})
	require.Equal(t, map[string]string{"role": "db"}, db.Node.Meta)
	pg := db.Services["pg1"]
	require.Equal(t, []string{"primary", "v15"}, pg.Tags)
	require.Equal(t, &catalog.Weights{Passing: 3, Warning: 1}, pg.Weights)
	require.EqualValues(t, 76, pg.ModifyIndex)
	checks := read[[]*catalog.HealthCheck](t, c, &catalog.NodeChecksQuery{Node: "db1"})
	require.Len(t, checks, 1)
	require.Equal(t, "10.0.0.1:5432", checks[0].Definition.TCP)
	require.Equal(t, "5s", checks[0].Definition.Interval)
	sessions := read[[]*catalog.Session](t, c, &catalog.SessionsQuery{Node: "db1"})
	require.Len(t, sessions, 2)
	holder := slices.IndexFunc(sessions, func(s *catalog.Session) bool { return s.ID == entry("locks/held").Session })
	require.Equal(t, "held", sessions[holder].Name)
	require.Equal(t, "7200s", sessions[0].TTL)
	queries := read[[]*catalog.PreparedQuery](t, c, &catalog.PreparedQueries{})
	require.Len(t, queries, 2)
	require.Equal(t, []string{"v1", "!old"}, queries[1].Service.Tags)
	require.Len(t, read[[]*catalog.Coordinate](t, c, &catalog.CoordinatesQuery{}), 1)
	require.False(t, read[*catalog.AutopilotConfig](t, c, &catalog.AutopilotQuery{}).CleanupDeadServers)
	entries := read[[]*catalog.ConfigEntry](t, c, &catalog.ConfigEntriesQuery{})
	require.Len(t, entries, 5)
	require.Equal(t, `{"Kind":"service-intentions","Name":"postgres","Sources":[{"Name":"web","Action":"allow",`+
		`"Precedence":9,"Type":"consul","Description":"d"}]}`, entries[2].Text)
}

// Consul 1.8 had a record for each intention. They become those of configuration entries, with their IDs.
func TestIntentionsOfConsul1_8(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	restoreFile(t, c, "testdata/consul-1.8-intentions.snap")
	var got []string
	for _, i := range read[[]*catalog.Intention](t, c, &catalog.IntentionsQuery{}) {
		s, _ := i.Unfold()
		got = append(got, strings.TrimSpace(fmt.Sprint(s.Name, " ", i.Destination, " ", s.Action, " ", s.Precedence, " ",
			s.LegacyID[:8], " ", s.LegacyMeta["team"], " ", s.Description)))
	}
	require.Equal(t, []string{"web db allow 9 e499348a a the shop", "* db deny 8 583ca500", "web * allow 6 2b085af3"}, got)
	entries := read[[]*catalog.ConfigEntry](t, c, &catalog.ConfigEntriesQuery{Kind: "service-intentions", Name: "db",
		One: true})
	require.Equal(t, catalog.RaftIndex{CreateIndex: 8, ModifyIndex: 9}, entries[0].RaftIndex)
}

// Entries come back as they were, also values of any type.
func TestConfigEntriesInArchives(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		`{"Kind":"proxy-defaults","Name":"global","Config":{"a":[1.5,"x",{"b":true}],"c":null}}`,
		`{"Kind":"service-defaults","Name":"web","UpstreamConfig":{"Defaults":{"Limits":{"MaxConnections":0}}}}`,
		`{"Kind":"service-resolver","Name":"web","ConnectTimeout":"5s","Subsets":{"v1":{"Filter":"ID == 1"}}}`,
		`{"Kind":"service-router","Name":"web","Routes":[]}`,
		`{"Kind":"mesh","TLS":{"Incoming":{"TLSMinVersion":"TLSv1_2"}}}`,
		`{"Kind":"ingress-gateway","Name":"in","Listeners":[{"Port":80,"Services":[{"Name":"web","MaxConnections":7}]}]}`,
		`{"Kind":"jwt-provider","Name":"idp","JSONWebKeySet":{"Remote":{"URI":"http://a/","CacheDuration":"5m"}}}`,
		`{"Kind":"http-route","Name":"r","Rules":[{"Services":[{"Name":"web"}]}]}`,
		`{"Kind":"service-splitter","Name":"web","Splits":[{"Weight":33.33},{"Weight":66.67,"Service":"b"}]}`,
		`{"Kind":"service-intentions","Name":"web","Sources":[{"Name":"a","Action":"deny",` +
			`"LegacyID":"x","LegacyCreateTime":"2026-01-02T03:04:05Z"}]}`,
	} {
		e, err := entrytext.JSON([]byte(text))
		require.NoError(t, err)
		require.NoError(t, entry.Finish(e))
		record, err := catalog.NewConfigEntry(e)
		require.NoError(t, err)
		record.RaftIndex = catalog.RaftIndex{CreateIndex: 5, ModifyIndex: 7}
		taken, err := takeConfigEntry(appendConfigEntry(nil, record))
		require.NoError(t, err, text)
		require.Equal(t, []catalog.Portable{record}, taken)
	}
}

// What a record has cannot be lost without a word.
func TestStrangeFields(t *testing.T) {
	t.Parallel()
	type m = map[string]any
	for _, c := range []struct {
		in   m
		want string
	}{
		{m{"A": 1, "B": "x", "C": m{"D": []string{"y"}}}, ""},
		{m{"A": 1, "Z": nil, "Y": m{"X": m{"W": ""}, "V": 0, "U": 0.0}, "T": []int{}, "S": false}, ""},
		{m{"A": 1, "Z": m{"X": m{"W": "", "T": 7}, "V": 0}}, "Concord does not support its field: Z"},
		{m{"A": 1, "C": m{"E": []int{0}}}, "Concord does not support its field: E"},
		{m{"A": "x"}, "not an unsigned number"},
		{m{"A": 300}, "number out of range"},
		{m{"B": 5}, "not a string"},
	} {
		in, err := other.Marshal(c.in)
		require.NoError(t, err)
		var out struct {
			A uint8
			B string
			C struct{ D []string }
		}
		if err = decode(in, &out); c.want != "" {
			require.EqualError(t, err, c.want)
			continue
		}
		require.NoError(t, err, c.in)
		require.EqualValues(t, 1, out.A)
	}
}

// Each record is read as it was written.
func TestRecords(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		check := &catalog.HealthCheck{Node: "n", CheckID: rapid.String().Draw(t, "id"), ServiceTags: []string{}}
		if rapid.Bool().Draw(t, "defined") {
			header := map[string][]string{"a": {"b", ""}}
			check.Definition.Probe = &catalog.Probe{HTTP: "http://x", Interval: "5s", Header: header,
				SessionName: rapid.String().Draw(t, "session")}
		}
		entry := &catalog.DirEntry{Key: "k", Flags: rapid.Uint64().Draw(t, "flags")}
		entry.Value = rapid.SliceOf(rapid.Byte()).Draw(t, "value")
		for _, p := range []catalog.Portable{check, entry} {
			kind, v := new(translator).portable(p)
			all, err := Record{kind, appendValue(nil, reflect.ValueOf(v))}.take()
			require.NoError(t, err)
			require.Equal(t, []catalog.Portable{p}, all)
		}
	})
}

func FuzzRead(f *testing.F) {
	c := newCluster(f)
	f.Add(save(f, c, ""))
	c.fill(3, 10)
	f.Add(save(f, c, ""))
	for _, path := range []string{consul1_8, consul1_22, "../../test/testdata/v1/state/archive.snap"} {
		p, err := os.ReadFile(path)
		require.NoError(f, err)
		f.Add(p)
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		Read(bytes.NewReader(in), func(r Record) error { r.take(); r.Decode(); return nil })
	})
}

// FuzzRecord fuzzes the records inside, which the compression hides from FuzzRead, up to the state that they lead to.
func FuzzRecord(f *testing.F) {
	var all []byte // what other records may belong to
	for _, path := range []string{consul1_8, consul1_22} {
		file, err := os.Open(path)
		require.NoError(f, err)
		_, err = Read(file, func(r Record) error {
			one := append([]byte{r.Type}, r.Value...)
			f.Add(one)
			if r.Type == kindRegister && bytes.Contains(one, []byte("db1")) {
				all = append(all, one...)
			}
			return nil
		})
		require.NoError(f, err)
		file.Close()
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		st := memstore.Open(memstore.NewDisk())
		batch := st.NewBatch()
		defer batch.Close()
		cost.Below(t, func() {
			for rest := append(slices.Clone(all), in...); ; {
				r, next, ok := cut(rest)
				if !ok {
					break
				}
				records, err := r.take()
				for _, p := range records {
					if err == nil {
						_, err := catalog.Restore(batch, p)
						require.NoError(t, err)
					}
				}
				r.Decode()
				rest = next
			}
		})
		require.NoError(t, catalog.Settle(batch))
		require.NoError(t, batch.Scan([]byte{catalog.FirstKey}, []byte{catalog.LastKey}, func(k, v []byte) bool {
			require.NoError(t, catalog.CheckRecord(k, v, 1<<63), "key %q", k)
			return true
		}))
	})
}

// A state of one endless record is refused before it fills the memory, and without looking at it too often.
func TestEndlessRecord(t *testing.T) {
	t.Parallel()
	head := []byte("\x80\x02\xdd\x7f\xff\xff\xff") // a list of 2^31 elements
	rest := &countedReader{Reader: io.LimitReader(zeros{}, 1<<30)}
	err := readState(io.MultiReader(bytes.NewReader(head), rest), nothing)
	require.ErrorContains(t, err, "a record is malformed, or has more than")
	require.LessOrEqual(t, rest.bytes, 2*maxRecord)
	require.Less(t, rest.reads, 20, "the record is scanned anew after each read, so the reads must double in size")
}

type countedReader struct {
	io.Reader
	reads, bytes int
}

func (r *countedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.reads, r.bytes = r.reads+1, r.bytes+n
	return n, err
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

// FuzzOwnState does the same for the form of earlier releases.
func FuzzOwnState(f *testing.F) {
	f.Add([]byte(ownMagic + "\x00"))
	f.Fuzz(func(t *testing.T, in []byte) {
		text := fmt.Sprintf(`{"Version":"concord-1","Index":9,"Size":%d}`, len(in))
		Read(pack(t, file{metaName, text}, file{stateName, string(in)}), nothing)
	})
}

// The token of a client does after a restore what it did before. Nobody can bootstrap the ACLs again.
func TestACLsOfConsul(t *testing.T) {
	t.Parallel()
	const secret = "bbbbbbbb-2222-3333-4444-555555555555"
	check := func(c *cluster) {
		tokens := read[[]*catalog.Token](t, c, &catalog.TokensQuery{Secret: catalog.Fingerprint(secret)})
		require.Len(t, tokens, 1)
		token := tokens[0]
		require.Equal(t, []catalog.Link{{ID: "fcd3f455-a360-3b31-bf09-9c3af07a9d06", Name: "app"}}, token.Policies)
		require.Equal(t, "ops", token.Roles[0].Name)
		require.Equal(t, 2026, token.CreateTime.Year())
		require.EqualValues(t, 85, token.ModifyIndex)
		client := catalog.Client{Token: catalog.Fingerprint(secret), Datacenter: "dc1"}
		rights := read[*catalog.Rights](t, c, &catalog.RightsQuery{Client: client})
		require.True(t, rights.Allows(acl.Key, acl.Read, "app/key1"))
		require.False(t, rights.Allows(acl.Key, acl.Write, "app/key1"))
		require.True(t, rights.Allows(acl.Service, acl.Write, "web"), "the role has an identity")
	}
	c := newCluster(t)
	restoreFile(t, c, consul1_22)
	check(c)
	method := catalog.AuthMethod{Name: "ci", Type: "jwt", Config: `{"BoundIssuer":"x","JWTSupportedAlgs":["RS256"]}`}
	c.do(&catalog.WriteAuthMethod{Method: method})

	again := newCluster(t)
	_, err := restoreFrom(context.Background(), again, bytes.NewReader(save(t, c, "")), t.TempDir())
	require.NoError(t, err)
	check(again)
	methods := read[[]*catalog.AuthMethod](t, again, &catalog.AuthMethodsQuery{})
	require.Len(t, methods, 1)
	require.JSONEq(t, string(method.Config), string(methods[0].Config))
	id := "cccccccc-2222-4333-8444-555555555555"
	first := &catalog.BootstrapACL{Token: catalog.Token{AccessorID: id, SecretID: id}}
	require.Contains(t, again.do(first).Err, "ACL bootstrap no longer allowed")
}

// recordsOf are the records of an archive, by their kinds.
func recordsOf(t *testing.T, archive io.Reader) map[byte][]Record {
	all := map[byte][]Record{}
	_, err := Read(archive, func(r Record) error {
		all[r.Type] = append(all[r.Type], Record{r.Type, slices.Clone(r.Value)})
		return nil
	})
	require.NoError(t, err)
	return all
}

// Consul makes another root if it does not find the keys under its own name for them. Earlier releases of Concord want
// the ID of the cluster there.
func TestKeysGoBackToConsul(t *testing.T) {
	t.Parallel()
	f, err := os.Open(consul1_8)
	require.NoError(t, err)
	defer f.Close()
	var before, after catalog.Authority
	require.NoError(t, decode(recordsOf(t, f)[kindAuthority][0].Value, &before))
	c := newCluster(t)
	restoreFile(t, c, consul1_8)
	kept := recordsOf(t, bytes.NewReader(save(t, c, "")))[kindAuthority]
	require.Len(t, kept, 2)
	require.NoError(t, decode(kept[0].Value, &after))
	require.Equal(t, before, after)
	require.NoError(t, decode(kept[1].Value, &after))
	require.Equal(t, "bbaacea6-ce0c-e3c2-12a6-f3b32659278b", after.ID)
}

// Consul keeps the keys of earlier roots. If others are in Vault, those in the archive count no more.
func TestKeysOfActiveRoot(t *testing.T) {
	t.Parallel()
	old, now := &catalog.Authority{ID: "1", RootCert: "old"}, &catalog.Authority{ID: "2", RootCert: "now\n"}
	config := &catalog.AuthorityConfig{ClusterID: "c", Provider: builtIn}
	root := &catalog.Root{RootCert: "now", Active: true}
	for _, c := range []struct {
		in   authority
		want *catalog.Authority
	}{
		{authority{[]*catalog.Authority{now, old}, config, root}, now},
		{authority{[]*catalog.Authority{now, old}, config, nil}, old},
		{authority{[]*catalog.Authority{old}, &catalog.AuthorityConfig{Provider: "vault"}, root}, nil},
		{authority{}, nil},
	} {
		require.Same(t, c.want, c.in.current())
	}
	require.Equal(t, "c", now.ID)
}

// Some entries look in the archives of Consul as in no other place.
func TestEntriesOfConsul(t *testing.T) {
	t.Parallel()
	type m = map[string]any
	pack := func(v any) []byte {
		p, err := other.Marshal(v)
		require.NoError(t, err)
		return p
	}
	for _, c := range []struct {
		kind  string
		entry any
		want  string
	}{
		{"mesh", m{"TLS": m{"Incoming": m{"TLSMinVersion": "TLSv1_2"}}, "ModifyIndex": 7},
			`{"Kind":"mesh","TransparentProxy":{"MeshDestinationsOnly":false},"TLS":{"Incoming":{"TLSMinVersion":"TLSv1_2"}}}`},
		{"exported-services", m{"Name": "default", "Services": []m{{"Name": "web", "Consumers": []m{{"Peer": "b"}}}}},
			`{"Kind":"exported-services","Name":"default","Services":[{"Name":"web","Consumers":[{"Peer":"b"}]}]}`},
		{"proxy-defaults", pack(m{"Kind": "proxy-defaults", "Name": "global", "Protocol": "http",
			"Config": m{"protocol": "http"}, "TransparentProxy": nil}),
			`{"Kind":"proxy-defaults","Name":"global","TransparentProxy":{},"MeshGateway":{},"Expose":{},` +
				`"AccessLogs":{},"Config":{"protocol":"http"}}`},
		{"bound-api-gateway", m{"Name": "g", "Services": m{"x": []m{}}}, ""},
	} {
		taken, err := takeConfigEntry(pack(string(append(pack(c.kind), pack(m{"Entry": c.entry})...))))
		require.NoError(t, err, c.kind)
		if c.want == "" {
			require.Empty(t, taken, "the servers make it of the others")
			continue
		}
		require.JSONEq(t, c.want, taken[0].(*catalog.ConfigEntry).Text)
	}
}

// The records about virtual addresses are those that Consul 1.22 has written. They are there only if a proxy needs
// them.
func TestVirtualAddresses(t *testing.T) {
	t.Parallel()
	f, err := os.Open(consul1_22)
	require.NoError(t, err)
	defer f.Close()
	consuls := recordsOf(t, f)
	c := newCluster(t)
	restoreFile(t, c, consul1_22)
	require.Empty(t, recordsOf(t, bytes.NewReader(save(t, c, "")))[kindVirtualIP])

	e := &entry.ProxyDefaults{Head: entry.Head{Kind: proxyDefaults, Name: "global"}, Mode: transparent}
	record, err := catalog.NewConfigEntry(e)
	require.NoError(t, err)
	require.Empty(t, c.do(&catalog.WriteConfigEntry{Entry: *record}).Err)
	own := recordsOf(t, bytes.NewReader(save(t, c, "")))
	for _, kind := range []byte{kindVirtualIP, kindFreeIP} {
		require.Len(t, own[kind], len(consuls[kind]))
		for i, record := range consuls[kind] {
			want, err := record.Decode()
			require.NoError(t, err)
			got, err := own[kind][i].Decode()
			require.NoError(t, err)
			require.Equal(t, want, got)
			require.Equal(t, len(record.Value), len(own[kind][i].Value), "also the same types")
		}
	}
}

// A restore changes no virtual address, also if a lower one is free or an operator chose one. Consul's records say the
// same.
func TestVirtualAddressesStay(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	write := func(e entry.Entry) {
		record, err := catalog.NewConfigEntry(e)
		require.NoError(t, err)
		require.Empty(t, c.do(&catalog.WriteConfigEntry{Entry: *record}).Err)
	}
	for _, name := range []string{"a", "B", "c"} {
		write(&entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: name}})
	}
	require.True(t, c.do(&catalog.DeleteConfigEntry{Kind: "service-defaults", Name: "a"}).OK)
	require.True(t, c.do(&catalog.AssignAddresses{Service: "b", Addresses: []string{"10.1.2.3"}}).OK)
	addresses := func(c *cluster) (all []string) {
		for _, name := range []string{"b", "c"} {
			var chain struct{ AutoVirtualIPs, ManualVirtualIPs []string }
			text := read[*catalog.CompiledChain](t, c, &catalog.ChainQuery{Service: name}).Text
			require.NoError(t, json.Unmarshal([]byte(text), &chain))
			all = append(append(all, chain.AutoVirtualIPs...), chain.ManualVirtualIPs...)
		}
		return all
	}
	require.Equal(t, []string{"240.0.0.2", "10.1.2.3", "240.0.0.3"}, addresses(c))
	archive := save(t, c, "")
	_, err := restoreFrom(context.Background(), c, bytes.NewReader(archive), "")
	require.NoError(t, err)
	require.Equal(t, []string{"240.0.0.2", "10.1.2.3", "240.0.0.3"}, addresses(c))
	require.Equal(t, recordsOf(t, bytes.NewReader(archive)), recordsOf(t, bytes.NewReader(save(t, c, ""))))
}

// An archive without virtual addresses changes none of the cluster that it is restored in. Earlier releases wrote such
// archives, and ours have none as long as nobody needs the addresses.
func TestAddressesStayWithoutRecords(t *testing.T) {
	t.Parallel()
	m, err := machine.OpenChunked(memory{}, 100)
	require.NoError(t, err)
	c := &cluster{m: m}
	for _, name := range []string{"a", "b", "c"} {
		e := &entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: name}}
		record, err := catalog.NewConfigEntry(e)
		require.NoError(t, err)
		require.Empty(t, c.do(&catalog.WriteConfigEntry{Entry: *record}).Err)
	}
	require.True(t, c.do(&catalog.DeleteConfigEntry{Kind: "service-defaults", Name: "a"}).OK)
	c.fill(20, 10)
	archive := save(t, c, "")
	require.Empty(t, recordsOf(t, bytes.NewReader(archive))[kindVirtualIP])
	before, err := presentAddresses(context.Background(), c)
	require.NoError(t, err)
	require.Len(t, before, 2)
	_, err = restoreFrom(context.Background(), c, bytes.NewReader(archive), "")
	require.NoError(t, err)
	after, err := presentAddresses(context.Background(), c)
	require.NoError(t, err)
	require.Equal(t, before, after)
}

// Consul up to 1.10 marks the first token of an operator with a field for the ACL system before 1.4. Without that token
// nobody could administer the cluster.
func TestOldTokens(t *testing.T) {
	t.Parallel()
	management := []catalog.Link{{ID: acl.ManagementID, Name: "global-management"}}
	for _, c := range []struct {
		in   map[string]any
		want []catalog.Link
		err  error
	}{
		{map[string]any{"Type": "management"}, management, nil},
		{map[string]any{"Type": "management", "Policies": []map[string]string{{"ID": "p", "Name": "p"}}},
			[]catalog.Link{{ID: "p", Name: "p"}}, nil},
		{map[string]any{"Type": "client"}, nil, nil},
		{map[string]any{"Type": "client", "Rules": `key "" { policy = "read" }`}, nil, errRules},
	} {
		value, err := other.Marshal(c.in)
		require.NoError(t, err)
		taken, err := takeToken(value)
		require.ErrorIs(t, err, c.err)
		require.Equal(t, c.want, taken[0].(*catalog.Token).Policies)
	}
}

// A peering means nothing to Consul, which ends with a panic if it cannot read a record. So it travels in one that
// Consul can read.
func TestPeeringsInArchives(t *testing.T) {
	t.Parallel()
	p := &catalog.Peering{ID: uuid.NewString(), Name: "b", State: catalog.PeeringPending, Token: "t",
		RaftIndex: catalog.RaftIndex{CreateIndex: 3, ModifyIndex: 4}}
	kind, v := new(translator).portable(p)
	value := appendValue(nil, reflect.ValueOf(v))
	var consuls struct {
		Key   string
		Value uint64
	}
	require.NoError(t, other.Unmarshal(value, &consuls))
	require.Equal(t, []any{byte(kindIndex), "peering", uint64(4)}, []any{kind, consuls.Key, consuls.Value})
	require.Equal(t, "peerings", Record{kind, value}.Ignored())
	taken, err := Record{kind, value}.take()
	require.NoError(t, err)
	require.Equal(t, []catalog.Portable{p}, taken)

	taken, err = Record{kindPeering, appendValue(nil, reflect.ValueOf(newPeering(p)))}.take()
	require.NoError(t, err, "an archive of an earlier release")
	require.Equal(t, []catalog.Portable{p}, taken)
	_, err = Record{kindPeering, appendValue(nil, reflect.ValueOf("\x0a\x01x"))}.take()
	require.ErrorIs(t, err, errPeering)
}

// Earlier releases refuse a record with a field that they do not know, and must not lose the peering for its roots.
func TestArchivesKeepTheRootsOfPeers(t *testing.T) {
	t.Parallel()
	p := &catalog.Peering{ID: uuid.NewString(), Name: "b", State: catalog.PeeringActive, Key: "k",
		TrustDomain: "b.consul", TrustRoots: []string{"old", "new"}, NameThere: "a"}
	var records []Record
	to := translator{each: func(r Record) error {
		records = append(records, Record{r.Type, slices.Clone(r.Value)})
		return nil
	}}
	require.NoError(t, to.record(p))
	require.NotRegexp(t, "Trust|NameThere", string(records[0].Value))
	require.Equal(t, "peerings", records[0].Ignored())
	taken, err := records[len(records)-1].take()
	require.NoError(t, err)
	require.Equal(t, []catalog.Portable{p}, taken)
}
