package catalog

// TokenKeys is where the keys of tokens begin and end in a snapshot.
func TokenKeys() (from, to []byte) { return key(tableTokens), key(tableTokenSecrets) }

// ExchangeTokens removes tokens from the state of an archive, and then creates others at an index.
func ExchangeTokens(txn Txn, index uint64, removed, added []*Token) error {
	a := applier{reader: reader{view: txn}, txn: txn, index: max(1, index), unwatched: true}
	for _, t := range removed {
		a.deleteToken(t)
	}
	for _, t := range added {
		t.restore(&a) // it refuses no token that a cluster has had
	}
	return a.err
}
