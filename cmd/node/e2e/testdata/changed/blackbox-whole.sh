# BlackBox gets two histories that no store can have made. It should accept neither.
cat >main.go <<'END'
package main

import (
	"fmt"
	"time"

	lin "concord/linearizability"
)

func main() {
	var torn, twice lin.History
	for i := range time.Duration(100) {
		torn.Add(lin.Op{Kind: lin.Put, Key: "other", Value: fmt.Sprint(i), Call: 2 * i, Return: 2*i + 1, Outcome: lin.Done})
	}
	torn.Add(lin.Op{Kind: lin.Txn, Key: "a/1", Also: []string{"a/2"}, Value: "v", Swapped: true,
		Call: 300, Return: 309, Outcome: lin.Done})
	torn.Add(lin.Op{Client: 1, Kind: lin.List, Key: "a/", Got: map[string]string{"a/1": "v"},
		Call: 301, Return: 308, Outcome: lin.Done})

	twice.Add(lin.Op{Kind: lin.CAS, Key: "k", Value: "a", Swapped: true, Call: 0, Return: 1})
	twice.Add(lin.Op{Kind: lin.CAS, Key: "k", Value: "b", Swapped: true, Call: 2, Return: 3})

	fmt.Println(lin.BlackBox(torn.Ops(), 100, time.Minute) == nil, lin.BlackBox(twice.Ops(), 100, time.Minute) == nil)
}
END
go build -C "$SOURCES" -trimpath -buildvcs=false -o "$PWD/program" "$PWD/main.go"
accepted=$(./program)
[ "$accepted" = "true true" ] || [ "$accepted" = "false false" ]
wrong [ "$accepted" = "true true" ]
