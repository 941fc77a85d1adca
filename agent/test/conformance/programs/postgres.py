"""Two members of a PostgreSQL cluster elect leaders with Patroni's own code, through the agent at HOST:PORT."""
import logging
import sys
import time

import consul
from patroni.dcs import get_dcs

logging.basicConfig()
host = sys.argv[1]


def member(name):
    dcs = get_dcs({
        "scope": "pg", "name": name, "namespace": "/service/", "ttl": 30, "loop_wait": 10, "retry_timeout": 10,
        "consul": {"host": host, "register_service": True},
    })
    state = {"conn_url": "postgres://192.0.2.1:5432/postgres", "api_url": "http://192.0.2.1:8008/patroni",
             "state": "running", "role": "replica", "version": "4.1.5"}
    assert dcs.touch_member(state)
    return dcs


def leader(dcs):
    cluster = dcs.get_cluster()
    return cluster.leader and cluster.leader.name


one, two = member("one"), member("two")
address, port = host.split(":")
client = consul.Consul(host=address, port=int(port))
deadline = time.time() + 30
while sorted(s["ServiceID"] for s in client.catalog.service("pg", tag="replica")[1]) != ["pg/one", "pg/two"]:
    assert time.time() < deadline, client.catalog.service("pg")
    time.sleep(0.1)
assert one.initialize(create_new=True, sysid="7000")
assert not two.initialize(create_new=True, sysid="7001"), "only one of them makes the database"
cluster = one.get_cluster()
assert cluster.initialize == "7000" and sorted(m.name for m in cluster.members) == ["one", "two"], cluster
assert one.set_config_value('{"ttl": 30}')

assert one.attempt_to_acquire_leader()
assert not two.attempt_to_acquire_leader(), "the lock is held"
assert leader(two) == "one"
assert one.update_leader(one.get_cluster(), 1000, None, None)
assert two.get_cluster().status.last_lsn == 1000
sync = one.write_sync_state("one", ["two"], 1, version=one.get_cluster().sync.version)
assert sync and two.get_cluster().sync.leader == "one", sync
assert one.manual_failover("one", "two")
assert two.get_cluster().failover.candidate == "two"

# A clean switchover: the other one hears of it at once, although it would wait longer.
version = two.get_cluster().leader.version
assert one.delete_leader(one.get_cluster().leader)
begin = time.time()
two.watch(version, 20)
assert time.time() - begin < 15, "the watch has not ended"
deadline = time.time() + 30  # Consul delays the next lock
while not two.attempt_to_acquire_leader():
    assert time.time() < deadline, "the leader's lock stays taken"
    time.sleep(0.1)
assert leader(one) == "two"
assert two.delete_cluster()
assert not one.get_cluster().members
print("fine")
