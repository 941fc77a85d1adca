// Package deploytest tests the files of deploy/ with whole agents in virtual time. The agents take their arguments,
// settings and probes from those files, and the tests stand in for systemd, the kubelet and the StatefulSet's
// controller. TestKubernetes in agent/test/e2e has the real controllers, and what the chart looks up in them.
package deploytest
