module concord/sim/etcdraft

go 1.27.0

replace concord => ../..

require (
	concord v0.0.0 // the judge
	github.com/stretchr/testify v1.12.1
	go.etcd.io/raft/v3 v3.6.0 // the release that is judged: testdata has the traces of two of its bugs
)

require (
	github.com/gogo/protobuf v1.3.2 // indirect
	github.com/golang/protobuf v1.5.4 // indirect
	go.yaml.in/yaml/v3 v3.0.6 // indirect
	golang.org/x/sys v0.51.0 // indirect
	golang.org/x/text v0.45.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)
