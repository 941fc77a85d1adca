# The intended differences between Consul and Concord. Row in differences.go explains the fields.
# After a change, write docs/divergence.md again: go test ./differences -update

- id: impossible-input
  section: General rules
  subject: input that cannot work or that contradicts itself, such as a service without a name, a port above 65535 or below -1, a check of two types, a negative or unreadable duration, a namespace in a transaction, an invalid `?filter` on an agent without checks, `key { policy = "write" }` without a key, or a resolver that contradicts a router
  consul: stored, or partly ignored
  concord: refused
  reason: the client must learn of its mistake
  checked: Patroni, Vault, Nomad and Spring Cloud Consul name each service, and give each check one type; Vault registers the port -1 for a Unix socket, which is accepted

- id: refused-fields
  section: General rules
  subject: 'in the `Definition` of a check in `/v1/catalog/register`: a value in `TTL`, `ScriptArgs`, `DockerContainerID`, `AliasNode` or `AliasService`; an unknown field; `OutputMaxSize` and `Shell`'
  consul: stored; ignored; stored
  concord: '400; 400; accepted, but not stored'
  reason: no agent runs such a check, so its TTL would never expire
  checked: none of the five programs registers in the catalog, and the HealthCheckDefinition of Consul's Go client has no such field

- id: fields-without-effect
  section: General rules
  subject: 'a value in a field that Consul does not act on: `Connect.SidecarService` in the catalog, `Connect.PeerMeta`, `PeerName` in a transaction or deregistration, another namespace or partition than `default`, `Protocol` in `proxy-defaults`, `Meta` of an ingress gateway''s service, a wrong `TemplateID`, or `LocalOnly` in a change of the keyring'
  consul: stored or ignored
  concord: refused, unless it is null or empty
  reason: no setting is ignored in silence

- id: client-error-status
  section: General rules
  subject: a few mistakes of clients, such as a query string that cannot be parsed or a wrong method; an unknown token in `event fire`; `?cached` health of an unknown datacenter
  consul: '500; 500; 503'
  concord: '400 or 405; 403; 500, as without `?cached`'
  reason: clients retry after a 500 or 503
  checked: Patroni retries after a 500 and parses two of its texts, and Spring Cloud Consul registers again after a 404 or 5xx of a TTL update; those statuses are Consul's

- id: true-ages
  section: General rules
  subject: '`Age` and `X-Consul-LastContact` of `?cached`, `max-age`, and a blocking query with `max_stale`'
  consul: the age stays 0, and the query goes on waiting, also while the server is behind
  concord: the age is up to 5 s without a bound, and grows while the server is behind; beyond the bound the leader is asked
  reason: an open blocking query does not prove that a result is current

- id: watch-retries
  section: General rules
  subject: the pause of a watch after responses with a status of 500 or more
  consul: grows to three minutes
  concord: stays at 5 s
  reason: a watch must notice soon that the servers are back

- id: order-of-errors
  section: General rules
  subject: a request with two faults, such as an invalid body or a missing record, and a token without the permission
  consul: reports one of them
  concord: may report the other
  reason: it fails either way, and changes nothing
  checked: Patroni and Vault tell errors apart only by the texts of a single fault

- id: lost-errors
  section: General rules
  subject: a blocking query for a service's health with an unknown token or datacenter; a transaction's `cas` of a check whose node or service is missing
  consul: '200, with an empty result'
  concord: the error, as without `?index` or with `set`
  reason: a client would drop all instances, or take the check for written
  checked: consul-template retries after an error, and would render an empty result; none of the five programs writes checks in a transaction

- id: misspelt-parameter
  section: Requests
  subject: 'a parameter that is one typo away from a parameter of the endpoint, or differs in case: `?pasing`, `?tll=10s`, `?Token=`'
  consul: ignored
  concord: '400'
  reason: a filter, a TTL or a token would be dropped
  checked: no parameter that Consul reads, or that its Go client or its UI sends, counts as a typo on any route

- id: misspelt-rule
  section: Requests
  subject: 'new ACL rules with an unknown word that is one typo away from a known word, or with an unknown part that says `deny`'
  consul: the part is ignored
  concord: '400; [stored policies still load](acl-rules.md#syntax)'
  reason: a misspelt deny leaves a secret readable
  checked: the `namespace` and `partition` blocks of Consul Enterprise are accepted unless they say `deny`

- id: misspelt-condition
  section: Requests
  subject: 'a condition that the write does not have, or two of them: `?acquire` in a deletion, `?cas=0&cas=5`, `kv put -acquire -release`'
  consul: ignored; one counts
  concord: '400'
  reason: the write would be unconditional
  checked: Patroni and Vault send one condition, and spell it right

- id: recurse-false
  section: Requests
  subject: the value of a flag in a write, such as `DELETE /v1/kv/KEY?recurse=false`; of `?merge-central-config` and `?wan`
  consul: ignored, so the whole tree is deleted; any value means yes, and `?wan` alone means no
  concord: '`false` means no, and a value that is no boolean gets 400; `false` and `0` mean no, and no value means yes'
  reason: '`false` must not delete more'
  checked: Patroni sends recurse only to delete a tree; Spring Cloud Consul sends it without a value

- id: index-moves-less
  section: Requests
  subject: '`X-Consul-Index`'
  consul: also grows with unrelated writes
  concord: grows only if the response may differ, which includes a change of the token's permissions
  reason: blocking queries wake less often
  checked: consul-template compares the data, and starts again at a lower index; Spring Cloud Consul Config needs a new index only for changed keys

- id: catalog-write-dc
  section: Requests
  subject: '`?dc=` on writes of the catalog, policies, roles and tokens, and on some operator endpoints'
  consul: ignored; a transaction is forwarded, but its nodes get the agent's own datacenter
  concord: selects the datacenter
  reason: as on all other endpoints
  checked: none of the five programs writes to the catalog

- id: agent-ca-dc
  section: Requests
  subject: '`?dc=` on `/v1/agent/connect/ca/`; its roots with `http_config.use_cache = false`'
  consul: forwarded to that datacenter; cached
  concord: served by the agent's own datacenter; read from the servers
  reason: all datacenters have the same roots; the operator disabled the cache
  checked: consul-template's caRoots and caLeaf name no datacenter

- id: ignored-filters
  section: Requests
  subject: '`?peer=` on nodes and checks; `?tag=` on proxies, and tags before `.connect` in DNS'
  consul: ignored
  concord: filter the response
  reason: the client asked for it
  checked: consul-template sends peer only for a service, and the tag of its connect function; Consul's streaming backend applies that tag too

- id: query-empty-lists
  section: Requests
  subject: empty `Checks` and tags in the results of prepared queries and in federation states, and a name without matching intentions; a gateway's unset `Meta`; an empty `SidecarService` or `ExpirationTime`, and the body of `OPTIONS /v1/query/ID`
  consul: '`null`; `{}`; returned'
  concord: '`[]`; `null`; omitted'
  reason: typed clients fail on a list that is `null`, and the other values say nothing
  checked: of the five programs and Ecwid/consul-api only the last runs queries, and it reads both forms

- id: nesting-and-utf8
  section: Requests
  subject: HCL or JSON nested more than 64 levels; new names that are not UTF-8
  consul: accepted
  concord: refused
  reason: they can crash agents and proxies
  checked: the five programs send flat bodies; Nomad passes on a job's proxy settings, whose depth the job decides

- id: cross-origin
  section: Requests
  subject: cross-origin requests from browsers
  consul: may write
  concord: '403, unless `Access-Control-Allow-Origin` names the origin'
  reason: any web page can reach a local agent
  checked: none of the five programs is a browser

- id: dns-rebinding
  section: Requests
  subject: a request over plain HTTP from the agent's own machine to a public name such as `consul.example.com:8500`, with `Accept-Language`, `Origin` or a browser's `User-Agent`
  consul: served
  concord: '403, also for reads. A program can leave out `Accept-Language`, add `Sec-Fetch-Mode: cors`, or use `localhost`, an IP address or HTTPS'
  reason: a web page can send the same request after DNS rebinding
  checked: none of the five programs is a browser; the `fetch` of Node.js sends both headers, and is served

- id: stalled-connections
  section: Requests
  subject: connections that make no progress
  consul: stay open; beyond `http_max_conns_per_client` new ones are refused
  concord: are closed after 15 s; beyond the limit the longest idle one is closed, and if none is idle, 429
  reason: they would lock out other clients
  checked: consul-template keeps a connection for each blocking query, and those count as active; Vault keeps at most max_parallel busy

- id: response-memory
  section: Requests
  subject: many large responses at once
  consul: all are held in memory
  concord: '128 MiB in all, then 429 with `Retry-After`'
  reason: backpressure protects other clients
  checked: consul-template retries after any error, with a backoff; Vault reads single values and the names of keys, and Patroni a few small keys

- id: no-http2
  section: Requests
  subject: HTTPS
  consul: HTTP/1.1 and HTTP/2
  concord: HTTP/1.1, so each concurrent request takes a connection. Up to 2,000 blocking queries and streams of an address do not count towards its default limit of 200. A configured `http_max_conns_per_client` counts them all
  reason: the guards against slow clients cannot tell a stalled request from one that waits behind others on its connection
  checked: Vault offers HTTP/2 and falls back to HTTP/1.1, where a max_parallel above http_max_conns_per_client gets refusals; consul-template uses HTTP/1.1

- id: metrics-retention
  section: Requests
  subject: metrics not updated for `prometheus_retention_time`
  consul: disappear
  concord: stay
  reason: gaps look like restarts, and alerts rely on the series
  checked: none of the five programs reads metrics

- id: own-traffic-unlimited
  section: Requests
  subject: '`limits.request_limits`, for an agent''s anti-entropy and leaf certificates'
  consul: apply
  concord: do not apply
  reason: busy clients must not keep services out of the catalog, or proxies without certificates
  checked: Nomad, Vault, Patroni and Spring Cloud Consul register at the agent, and only gain

- id: limited-event-status
  section: Requests
  subject: a `PUT /v1/event/fire` that a rate limit refuses
  consul: '500'
  concord: 429 or 503, as on other routes
  reason: the client must be able to tell that it should try again later
  checked: Consul's Go client returns an error for each of these statuses

- id: event-size
  section: Requests
  subject: the size of an event
  consul: since 2.0, a payload of at most 300 bytes
  concord: 512 bytes as Consul 1 encodes the event, with its name and filters
  reason: programs for Consul 1 keep working

- id: unused-recent-fields
  section: Requests
  subject: '`ServicePorts`, `AutoPortVirtualIPs`, `ExtAuthz`, `ExtProc`, an API gateway''s `TLS`, and the line `Name:` of a token, while they are not set'
  consul: '`null`, or empty'
  concord: left out; a chain has the addresses of named ports in `PortVirtualIPs`
  reason: a client for an earlier Consul may refuse unknown fields

- id: own-web-ui
  section: Requests
  subject: unknown paths below `/ui/`; in `/v1/internal/ui/services`, a service that has only a sidecar; in `/v1/internal/ui/nodes`, the nodes of peers
  consul: the start page; listed; listed
  concord: a redirect to the page behind `#`; not listed; not listed
  reason: Concord has its own web UI
  checked: none of the five programs uses these paths

- id: lock-index
  section: Keys, sessions and locks
  subject: '`LockIndex`'
  consul: '0 after a plain write, which therefore modifies the key even with the same value; 1 after a deletion'
  concord: grows with each new holder, so a restore [frees a lock whose holder has changed](guides/backup.md#locks-after-a-restore)
  reason: it serves as a fencing token
  checked: Patroni and Vault read Session and ModifyIndex only; consul-template passes LockIndex on to templates

- id: emptied-prefix-index
  section: Keys, sessions and locks
  subject: the index of a prefix whose keys were all deleted
  consul: that of the deletion until its tombstone expires, then that of the last change of any key
  concord: that of the last change of any key at once, as for any empty prefix
  reason: tombstones do not expire with time, and programs that watch several prefixes in turn must not wait at an empty one
  checked: blocking queries already had this index in concord.4

- id: invalid-session-text
  section: Keys, sessions and locks
  subject: acquiring with an invalidated session
  consul: '`raft apply failed: invalid session`'
  concord: '`invalid session`'
  reason: Patroni matches the first words
  checked: Patroni creates a new session only if the text starts with "invalid session"

- id: session-check
  section: Keys, sessions and locks
  subject: a check of the type `session`
  consul: starts with the status that was sent, and is critical when any session of its name is invalidated
  concord: passes while a session of its name exists
  reason: a restarted program is still alive, and a critical check would invalidate its session
  checked: none of the five programs registers such a check

- id: key-double-slash
  section: Keys, sessions and locks
  subject: '`/v1/kv/a//b`'
  consul: redirected to `a/b`
  concord: served as `a/b` without a redirect, unless [keys with that spelling](guides/kv.md#names-with-extra-slashes) are stored; 400 for `DELETE /v1/kv/a//?recurse`; `kv put` accepts a leading slash
  reason: '`curl -f` takes a redirect for a success, stored keys stay reachable, and a slash too many must not delete a whole folder'
  checked: Patroni removes double slashes; Vault trims them from a prefix; the watch of Spring Cloud Consul can send them in reads, which get the same keys

- id: kv-import-checks
  section: Keys, sessions and locks
  subject: '`kv import` of a file with a wrong entry, an unknown field in place of `value`, or no `value` for a key that has one'
  consul: imports up to the wrong entry; ignores the field; erases the value
  concord: names the entry, and imports nothing; warns of an unknown field beside a `value`
  reason: a misspelled field must not erase a value
  checked: none of the five programs runs the command; the fields of `GET /v1/kv` are accepted

- id: history-times
  section: Keys, sessions and locks
  subject: when a key or a check's status changed, and when a token was last used
  consul: not known
  concord: in `ModifyTime`, `StatusSince` and `LastUsedTime`, while the [history](guides/history.md) is on
  reason: operators need it; a client that refuses unknown fields needs [`http_config.strict_responses`](guides/from-consul-details.md#clients-that-refuse-unknown-fields)

- id: txn-empty-key
  section: Keys, sessions and locks
  subject: an empty key in a transaction
  consul: since 2.0, 400
  concord: 409 that names the operation; `delete-tree` deletes all keys, as in Consul 1
  reason: programs for Consul 1 keep working

- id: key-characters
  section: Keys, sessions and locks
  subject: keys with a segment `..`, a leading or trailing space, a line break or a tab
  consul: redirected or refused in URLs
  concord: only a new key with `..` in a URL gets 400, unless `disable_kv_key_validation` is set
  reason: '`kv put ../agent/leave` must not stop the agent, and stored keys must work'
  checked: Vault writes the names that its users choose, and Concord accepts more of them than Consul

- id: lock-exit-code
  section: Keys, sessions and locks
  subject: the command of `lock` fails, without `-child-exit-code`
  consul: exits with 0
  concord: exits with the command's code; with 0 for `-child-exit-code=false`
  reason: a job that has failed must not report success
  checked: none of the five programs runs the command

- id: kv-export-exact
  section: Keys, sessions and locks
  subject: '`kv export` of keys that ACLs hide in part, or whose names are not UTF-8'
  consul: leaves the hidden keys out, and exits with 0; replaces the bytes
  concord: fails, unless `-incomplete` is set; keeps the bytes in `key_base64`
  reason: a backup must not lose keys silently
  checked: none of the five programs runs the command

- id: lock-lost
  section: Keys, sessions and locks
  subject: '`lock` loses its lock; it cannot renew its session for 10 s, also after Ctrl-Z'
  consul: terminates only the first process, and exits with 0; lets the command go on
  concord: terminates the command with its children, and exits with 1
  reason: the command must end before another client can get the lock

- id: renamed-service
  section: Services and checks
  subject: a renamed service
  consul: its checks keep the old name
  concord: its checks get the new name and tags
  reason: they describe the current service
  checked: Nomad, Vault and Patroni change only the tags of a service, and do not read those of its checks

- id: shared-check-id
  section: Services and checks
  subject: two services with the same check ID
  consul: the earlier service loses its check
  concord: one of the checks is [renamed](guides/services.md#register-again-or-reload)
  reason: a service without its check counts as healthy

- id: maintenance-stays
  section: Services and checks
  subject: a service in maintenance mode that is registered again with `?replace-existing-checks`
  consul: leaves maintenance mode
  concord: stays in it
  reason: a program that registers again must not undo an operator's drain

- id: failure-leaves-nothing
  section: Services and checks
  subject: a sidecar without a free port; `lock -n` with a conflicting limit; `acl bootstrap` with an invalid `-format`
  consul: an error, but the service stays registered; the session stays until its TTL expires; the token is created, and lost
  concord: an error, and nothing stays
  reason: a failed request changes nothing
  checked: Nomad gives each sidecar its port, and Vault locks with Consul's Go client

- id: default-checks-of-sidecar
  section: Services and checks
  subject: a sidecar that was registered over the API with its own checks, after a reload
  consul: also gets the two default checks
  concord: keeps only its own
  reason: a reload must not add a check that can fail
  checked: Nomad registers sidecars with its own checks, and expects no others

- id: file-replaces-service
  section: Services and checks
  subject: a configuration file defines a service with the ID of one that was registered over the API
  consul: the checks of that registration stay
  concord: they are removed with it; checks that were registered on their own stay
  reason: the file replaces the registration, and nobody would renew its TTL checks
  checked: Patroni, Vault, Nomad and Spring Cloud Consul register over the API under IDs of their own

- id: check-type-changed
  section: Services and checks
  subject: a TTL check that is registered again with another type
  consul: its old TTL keeps running, and heartbeats still set the status
  concord: heartbeats get 500, as both return for other checks without a TTL
  reason: the old TTL would make a healthy service critical
  checked: Nomad gives a changed check a new ID; Vault and Patroni use one type; Spring Cloud Consul sends heartbeats only while it registers a TTL

- id: warning-weight
  section: Services and checks
  subject: '`Weights` with only `Passing`, in a request to an agent'
  consul: the weight in state `warning` is 0
  concord: it is 1
  reason: the instance would lose its traffic at a warning
  checked: Nomad always sends both weights; Patroni, Vault and Spring Cloud Consul send none

- id: check-without-result
  section: Services and checks
  subject: a UDP check without a response; an alias check of an unknown node
  consul: no result; passing
  concord: critical
  reason: nothing shows that it is healthy
  checked: none of the five programs registers a UDP check; Nomad's alias checks name a service of the same agent, and no node

- id: saved-script-check
  section: Services and checks
  subject: a saved script check after script checks were disabled
  consul: dropped
  concord: critical
  reason: its service must not look healthy
  checked: Nomad runs its scripts itself, and reports to a TTL check; so the rows on scripts and Docker do not concern it

- id: metadata-checks
  section: Services and checks
  subject: a cloud's metadata service as the target of an HTTP check, or in an auth method
  consul: is called, and a check shows its response
  concord: refused; for checks, unless `enable_metadata_checks` is set
  reason: the responses contain credentials
  checked: Patroni, Nomad and Spring Cloud Consul check the instance's own address by default

- id: check-redirects
  section: Services and checks
  subject: redirects in HTTP checks
  consul: ten, to any host
  concord: ten, to the same host and port under any name, or to its HTTPS port
  reason: a service could probe others through the agent
  checked: Patroni, Nomad and Spring Cloud Consul register checks of the instance's own address

- id: check-http-proxy
  section: Services and checks
  subject: the agent's `HTTP_PROXY`
  consul: used by checks
  concord: ignored
  reason: a proxy would respond in place of the service, and bypass the guards against redirects and metadata services
  checked: Patroni and Nomad check the instance's own address, and so does Spring Cloud Consul unless health-check-url is set

- id: check-resumes-status
  section: Services and checks
  subject: a check that the agent runs, after a quick restart
  consul: has its initial status until its first result
  concord: keeps its status for up to 8 s, or for a longer timeout if its initial status is `passing`, and is then critical until its first result
  reason: a restart should cause no gap, and an application that hangs should get no traffic

- id: node-health-first
  section: Services and checks
  subject: the instances of a drained or failing node, when they return to the catalog
  consul: healthy for a moment
  concord: never healthy
  reason: watchers act on each response

- id: health-after-partition
  section: Services and checks
  subject: an instance that failed, was drained or was deregistered while its host was cut off, when the host returns
  consul: healthy until its agent syncs
  concord: not healthy, if its agent syncs within 4 s
  reason: watchers act on each response

- id: closed-to-servers
  section: Services and checks
  subject: a client agent whose gossip port only the servers cannot reach
  consul: healthy, and sessions work
  concord: its services are healthy, but it gets no `serfHealth`, so default sessions fail; `doctor` names it
  reason: only servers are witnesses of a member's identity

- id: watchers-of-leaving-agent
  section: Services and checks
  subject: a blocking query for services at a client agent that leaves
  consul: gets the list without that agent's instances
  concord: fails when the agent ends
  reason: its client would keep that list until the agent is back

- id: reload-keeps-watches
  section: Services and checks
  subject: an unchanged watch at a reload
  consul: starts again, and runs its handler with the same value
  concord: goes on, unless its requests are failing
  reason: handlers deploy and restart services
  checked: none of the five programs reloads an agent

- id: reload-without-data-dir
  section: Services and checks
  subject: a reload without a data directory
  consul: drops services that were registered over the API
  concord: keeps them
  reason: no file removed them
  checked: none of the five programs reloads an agent

- id: id-letter-case
  section: Services and checks
  subject: IDs of services or checks at one agent that differ only in letter case
  consul: the agent runs both, and the catalog has one or the other
  concord: the agent keeps both; only the one that was registered last runs its checks and is in the catalog, until it is deregistered
  reason: the catalog takes them for one ID, and must not alternate
  checked: a program that uses one spelling for each ID is not concerned

- id: embedded-check-permission
  section: Services and checks
  subject: a check within a service's definition that has the ID of another owner's check; the check ID `serfHealth` at an agent
  consul: replaces that check
  concord: 403 without the permission for that owner; 400
  reason: a token for one service must not remove the checks of others, or end the node's sessions
  checked: a program that uses one owner for each check ID is not concerned

- id: check-counters-stay
  section: Services and checks
  subject: the first result of an unchanged check after a reload or a second registration
  consul: counts at once
  concord: counts towards `failures_before_critical` and the other thresholds, like any other
  reason: deployments reload agents just when probes are likely to fail

- id: ttl-before-first-heartbeat
  section: Services and checks
  subject: a TTL check that was registered as passing, after a restart before its first heartbeat
  consul: critical
  concord: keeps its status for the rest of its TTL
  reason: a restart should cause no gap

- id: assigned-ports-stay
  section: Services and checks
  subject: the automatic port of a sidecar in a file, after a reload or restart
  consul: is assigned again, and may be that of another sidecar
  concord: stays
  reason: the proxy still listens there

- id: expired-ttl-stays-critical
  section: Services and checks
  subject: a critical TTL check of a file whose TTL has expired, after a restart
  consul: has the initial `status` of its file
  concord: stays critical until its next heartbeat
  reason: a restart must not revive a dead service

- id: sidecar-check-on-loopback
  section: Services and checks
  subject: the default check of a sidecar without an address
  consul: dials `local_service_address`
  concord: dials loopback, and `local_service_address` if that fails
  reason: released setups may have a proxy that listens only on loopback

- id: leeway-units
  section: ACLs and login
  subject: a leeway of an auth method that is a duration such as `"5m"`, or a number below 1,000,000
  consul: refused; nanoseconds
  concord: the duration; seconds
  reason: 300 nanoseconds silently remove the default of a minute

- id: unbound-audiences
  section: ACLs and login
  subject: a JWT with an `aud` claim, at a `jwt` auth method or `auto_config` with OIDC discovery and no bound audiences
  consul: admitted
  concord: refused; writing the method warns, and so does `migrate check`
  reason: the JWT may have been issued for another application

- id: reload-keeps-tokens
  section: ACLs and login
  subject: an agent token that was set over the API without persistence, at a reload that leaves its key unchanged
  consul: the file's token replaces it, even an empty one
  concord: it stays
  reason: a reload for another purpose must not take the agent's token away
  checked: none of the five programs reloads an agent

- id: reads-for-services
  section: ACLs and login
  subject: the defaults of a proxy that was registered over the API without a token; the `service-defaults` of an upstream that its token may not read
  consul: read with the agent's token; their protocol is merged into `/v1/agent/service`
  concord: read with the default token; left out
  reason: a client must not see more through the agent than by itself

- id: alias-in-a-file
  section: ACLs and login
  subject: an alias check in the agent's files whose token may not read its target on another node
  consul: does not see the target's checks
  concord: also tries the agent's token
  reason: whoever writes these files has that token

- id: alias-of-the-own-node
  section: ACLs and login
  subject: an alias check whose `AliasNode` names its agent's own node
  consul: reads the catalog with the check's token
  concord: follows the agent's own checks, and needs no permission on them
  reason: the same check without `AliasNode` sees them too, also in Consul

- id: jwt-of-one-intention
  section: ACLs and login
  subject: a write to `/v1/connect/intentions` that allows calls, with a `JWT` that the destination's entry does not have
  consul: stored without it
  concord: '400'
  reason: calls without a JWT would be allowed
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: down-policy-allow
  section: ACLs and login
  subject: '`acl.down_policy = "allow"` while the primary datacenter is unreachable'
  consul: its tokens may do everything
  concord: they keep their cached permissions
  reason: an outage must not open a datacenter
  checked: Nomad logs in, reads its own token and logs out; the other four only send a token

- id: acl-update-keeps
  section: ACLs and login
  subject: '`acl token update` without identities; `acl binding-rule update` without `-bind-type`'
  consul: drops the identities; resets the type to `service`
  concord: keeps what no flag names
  reason: permissions must not change silently
  checked: Nomad logs in, reads its own token and logs out; the other four only send a token

- id: identities-united
  section: ACLs and login
  subject: '`-append-service-identity=web:dc2` for a token with `web:dc1`; `web` and `web:dc2` in one request; a templated policy twice, or a role''s node identity again, for another datacenter'
  consul: only `dc2`; only `dc2`; only the first
  concord: both; all datacenters; both
  reason: each grant that the user gave counts
  checked: Nomad logs in, reads its own token and logs out; the other four only send a token

- id: query-token-failover
  section: ACLs and login
  subject: the failover of a prepared query with a token, if it leads to a peer, if an agent of another datacenter runs it, or if the token is local
  consul: its token is used; with a local one the failover finds nothing
  concord: the client's token is used
  reason: the token is lent only where the servers that store the query forward the request to another datacenter
  checked: none of the five programs runs prepared queries

- id: node-rename-permission
  section: ACLs and login
  subject: renaming a node
  consul: needs `node:write` for the new name
  concord: needs it for both names
  reason: a token could take over other nodes
  checked: none of the five programs writes to the catalog

- id: service-name-case
  section: ACLs and login
  subject: a rule that denies `web`, or an intention for `web`, and a service, node or prepared query `Web`, or a session on the node `Web`
  consul: does not apply
  concord: applies
  reason: the catalog treats them as one name
  checked: Nomad registers the names that its jobs choose, with the token that the binding rule gives for that name

- id: stored-record-permission
  section: ACLs and login
  subject: a write to the catalog with the ID of another owner's check; a config entry or a node that is stored in another spelling
  consul: needs the permission for the request's names
  concord: also needs the permission for [the stored record](acl-rules.md#writes-that-replace-a-record)
  reason: a token could replace a failing check, or the intentions, of another service
  checked: a program that uses one spelling for each name, and one owner for each check ID, is not concerned

- id: token-hash
  section: ACLs and login
  subject: a token's `Hash`, and the order of tokens in a list
  consul: depend on the secret
  concord: do not
  reason: short secrets could be brute-forced
  checked: Nomad logs in, reads its own token and logs out; the other four only send a token

- id: expanded-token
  section: ACLs and login
  subject: '`ResolvedByAgent` and the agent''s two policies in a token with `?expanded`'
  consul: describe the server that responded
  concord: describe the agent that was asked
  reason: that agent's policies decide its own endpoints

- id: hidden-secrets
  section: ACLs and login
  subject: passwords in auth methods; secrets in the mesh CA's configuration
  consul: shown with `acl:read`; with `operator:write`
  concord: '`<hidden>` without `acl:write`'
  reason: they give access to other systems
  checked: Nomad logs in, reads its own token and logs out; the other four only send a token

- id: login-token-name
  section: ACLs and login
  subject: '`Name` of a token from a login, without `TokenNameFormat`'
  consul: the auth method's type and name
  concord: the auth method's name
  reason: the type would have to be stored in each token
  checked: Nomad logs in, and does not read the name

- id: name-format-description
  section: ACLs and login
  subject: '`Description` of a token from a login, with a `TokenNameFormat`'
  consul: '`token created via login`'
  concord: what the format gives, like its `Name`
  reason: the token stores no name

- id: missing-claim
  section: ACLs and login
  subject: a binding rule on a single claim that is missing, or on one that a token only refers to (`_claim_names`, `hasgroups`)
  consul: '`!=` and `not in` match'
  concord: the rule grants nothing
  reason: no permission is granted by accident, and a ban by group must hold
  checked: Nomad's rule `"nomad_service" not in value` asks whether the claim exists, which matches as in Consul

- id: login-during-update
  section: ACLs and login
  subject: a login while its auth method is updated
  consul: succeeds
  concord: must be retried
  reason: a removed key must admit nobody
  checked: Nomad logs in for each workload, and does not update auth methods when it runs one

- id: node-certificate
  section: ACLs and login
  subject: a client agent whose certificate names its node
  consul: its token applies to all nodes
  concord: it cannot modify other live agents
  reason: a thief gets only one node
  checked: none of the five programs writes to the catalog

- id: auto-encrypt-without-ca
  section: ACLs and login
  subject: '`auto_encrypt.tls` without `ca_file`'
  consul: trusts any server
  concord: the agent does not start
  reason: anyone could issue its certificate

- id: auto-config-repeated
  section: ACLs and login
  subject: repeating `auto_config` for a node
  consul: creates another token
  concord: replaces the token
  reason: retries leave no spare tokens
  checked: Nomad logs in, reads its own token and logs out; the other four only send a token

- id: server-name-in-san
  section: ACLs and login
  subject: a server's name in `dns_san`
  consul: signed
  concord: refused
  reason: its holder could impersonate a server

- id: deleted-initial-token
  section: ACLs and login
  subject: a deleted `initial_management` token
  consul: is created again at the next election
  concord: stays deleted
  reason: a revocation must last
  checked: Nomad logs in, reads its own token and logs out; the other four only send a token

- id: filtered-header
  section: ACLs and login
  subject: '`X-Consul-Results-Filtered-By-ACLs` with `?node-meta` or `?tag`, and for a prepared query'
  consul: set if a hidden record matched
  concord: set if any record could be hidden from the token
  reason: it would confirm guesses
  checked: none of the five programs reads the header

- id: services-without-node-read
  section: ACLs and login
  subject: '`/v1/catalog/services` without `?filter` or `?node-meta`'
  consul: also needs `node:read`
  concord: needs only `service:read`
  reason: it shows no nodes
  checked: consul-template and Spring Cloud Consul list services, and need no filtering by node

- id: more-permissions
  section: ACLs and login
  subject: '`Meta` in `/v1/operator/autopilot/state`; services of peers in `/v1/internal/ui/services` and `/v1/imported-services`; the upstreams of a transparent proxy, over RPC'
  consul: need no further permission
  concord: need `node:read`; `peering:read`; `intentions:read` on the source
  reason: they reveal nodes, peers and intentions
  checked: none of the five programs uses these endpoints

- id: default-name-format
  section: ACLs and login
  subject: an auth method without a `TokenNameFormat`
  consul: since 2.0, gets a default format, and the names of its tokens end with a random number
  concord: has none, and its tokens have the method's name
  reason: a method reads back as it was written

- id: dns-empty-non-terminal
  section: DNS
  subject: '`consul`, `service.consul`, `10.in-addr.arpa`, `b.node.consul` if DNS may read a node `a.b`, and other empty non-terminals'
  consul: NXDOMAIN
  concord: NOERROR without records
  reason: strict resolvers stop at NXDOMAIN (RFC 8020)
  checked: for all rows on DNS, only Nomad is a client. It resolves vault.service.consul by default, and makes the agent the name server of jobs with a transparent proxy

- id: dns-named-port
  section: DNS
  subject: '`web.service.admin.port.consul`, if some instances have no port `admin`'
  consul: A and AAAA have all instances; SRV gets NXDOMAIN
  concord: each type has the instances with that port
  reason: one instance without the port must not hide the others

- id: dns-negative-soa
  section: DNS
  subject: some responses without an answer, such as AAAA for a node with only IPv4, or NS without a healthy server
  consul: no SOA; a node's metadata as additional records
  concord: only the SOA
  reason: resolvers need it to cache the response (RFC 2308)

- id: dns-reverse-soa
  section: DNS
  subject: a reverse lookup of an unknown address, without recursors
  consul: NXDOMAIN with the SOA of `consul`
  concord: NXDOMAIN without an SOA
  reason: the name is not in that zone (RFC 2308)

- id: dns-zone-transfer
  section: DNS
  subject: a zone transfer (AXFR, IXFR)
  consul: NOTIMP for AXFR in its domain; otherwise an ordinary query
  concord: REFUSED
  reason: a secondary name server must learn that it gets no zone (RFC 5936)

- id: dns-both-families
  section: DNS
  subject: a host with an IPv4 and an IPv6 address, in the additional records of SRV and NS, or in the answer to ANY
  consul: one address
  concord: both
  reason: a client that reads only these records may have only the other family

- id: dns-servfail
  section: DNS
  subject: an unreachable datacenter, also in a prepared query's failover; an unknown token; a failed lookup of an instance's host name
  consul: NXDOMAIN; for the host name, a CNAME without an address
  concord: SERVFAIL
  reason: the name may exist, and clients would drop their last addresses

- id: dns-unasked-records
  section: DNS
  subject: 'records of another name or type than the question: NS and SOA of `consul` for names below it or for an `alt_domain` with a trailing dot, A for AAAA, addresses for TXT, PTR for other types'
  consul: returned
  concord: left out; the `alt_domain` gets its own SOA, and a virtual name keeps the letter case of the question
  reason: resolvers such as BIND discard them

- id: dns-udp-answer-limit
  section: DNS
  subject: '`udp_answer_limit = 0`'
  consul: no records
  concord: eight records
  reason: 0 is read as no limit, because empty responses would be an outage

- id: dns-cname-loop
  section: DNS
  subject: CNAME loops through several names
  consul: followed up to a limit
  concord: resolved to the node's address
  reason: clients get an address

- id: dns-whole-chain
  section: DNS
  subject: '`udp_answer_limit`, when an instance''s host name leads to several records'
  consul: counts records, and may cut off the address
  concord: counts instances, and sets the TC bit if the records of one do not fit
  reason: a client cannot use CNAMEs without an address

- id: unknown-port-name
  section: DNS
  subject: an A question for a named port that the service lacks, also below `.virtual`; the other family of a virtual name, or another type
  consul: the service's addresses; its address as an additional record
  concord: NXDOMAIN; an empty answer
  reason: the client would reach another port; no resolver uses that record

- id: foreign-snapshot
  section: Clusters
  subject: the restore of another cluster's snapshot over data
  consul: succeeds
  concord: 409, unless [the caller names the cluster](guides/backup.md#the-snapshot-of-another-cluster)
  reason: a wrong address would wipe the cluster

- id: restore-tokens
  section: Clusters
  subject: tokens after a restore
  consul: are the snapshot's
  concord: '[deleted ones stay deleted](guides/backup.md#tokens-after-a-restore), and the caller''s stays valid'
  reason: a restore must neither grant access nor lock the operator out

- id: restore-copy
  section: Clusters
  subject: the state that a restore replaces
  consul: is lost
  concord: is kept for 7 days, and `snapshot restore` prints [how to go back](guides/backup.md#undo-a-restore) to the standard error
  reason: a wrong restore must not be final

- id: three-voters
  section: Clusters
  subject: a dead server among three voters, with a `min_quorum` of 0
  consul: is removed
  concord: keeps its vote until it is replaced
  reason: two voters need the same quorum as three, and the server can help as soon as it returns

- id: rejoin-age
  section: Clusters
  subject: '`server_rejoin_age_max`'
  consul: '168h'
  concord: no limit
  reason: a cluster may be off over the holidays

- id: dev-timing
  section: Clusters
  subject: '`-dev`'
  consul: fast gossip timing
  concord: the usual timing
  reason: agents on a busy laptop must not be marked as failed; `gossip_lan.preset = "fast"` shortens the timing
  checked: Nomad's examples start a single -dev agent, which gossips with nobody

- id: systemd-ready
  section: Clusters
  subject: '`READY=1` for systemd'
  consul: after joining
  concord: once all ports are listening
  reason: the first server has nobody to join
  checked: Nomad's unit suggests After=consul.service, so that it can restore its allocations; its requests wait up to rpc_hold_timeout for the join

- id: nodes-missing-from-gossip
  section: Clusters
  subject: nodes that are missing from gossip after a restart
  consul: deregistered at once
  concord: probed, critical after 5 s if their host is gone, and deregistered after `reconnect_timeout`
  reason: they may only be partitioned

- id: copied-data-dir
  section: Clusters
  subject: a second agent on a copy of a data directory
  consul: keeps trying to join
  concord: exits, and names the other agent
  reason: two servers would share one vote

- id: duplicate-node-name
  section: Clusters
  subject: a second agent with the name of a live one
  consul: deregisters that one's services
  concord: changes nothing, and warns
  reason: clients need those services

- id: join-other-cluster
  section: Clusters
  subject: a join between two clusters with the same datacenter name
  consul: merges their pools
  concord: 'is [refused](guides/outage.md#client-agents-and-new-servers)'
  reason: writes would reach the wrong cluster

- id: replaced-server
  section: Clusters
  subject: a lost server that returns after a recovery
  consul: keeps running
  concord: stops, and keeps its data
  reason: two clusters could accept writes

- id: force-leave-live
  section: Clusters
  subject: '`force-leave -prune` of a live member'
  consul: deregisters it
  concord: leaves it in the catalog
  reason: it has not left

- id: federation-gateways
  section: Clusters
  subject: federation through mesh gateways
  consul: servers connect through the local gateway; certificates name the node
  concord: servers dial the remote gateway, with their usual certificates
  reason: fewer parts can fail

- id: federation-states
  section: Clusters
  subject: '`/v1/internal/federation-states`'
  consul: replicas in the primary
  concord: each datacenter serves its own
  reason: no stale addresses

- id: agent-spiffe-id
  section: Clusters
  subject: an agent's certificate with a SPIFFE ID that is in `.consul`, has the path of a service or gateway, or may be from the mesh CA
  consul: accepted
  concord: refused, unless the ID is an agent's
  reason: no service of this mesh or of a peer may pass for an agent

- id: partial-key-change
  section: Clusters
  subject: a change of gossip keys that fails in some pools
  consul: lists the errors
  concord: also names the pools that have changed
  reason: an error alone reads as if nothing had happened

- id: cert-without-key
  section: Commands and configuration
  subject: '`cert_file` without `key_file`'
  consul: runs without TLS
  concord: the agent does not start
  reason: the configuration asked for TLS

- id: plain-grpc-with-tls-settings
  section: Commands and configuration
  subject: '`ports.grpc` without `ports.grpc_tls`, and `verify_incoming` or `use_auto_cert` in `tls.grpc`'
  consul: may serve plaintext
  concord: the agent does not start
  reason: the configuration asked for TLS

- id: validate-finds-more
  section: Commands and configuration
  subject: '`validate` with an invalid node ID, log level, syslog facility, default or down policy, watch, service or check'
  consul: passes
  concord: fails, and gives the position
  reason: the agent would not start

- id: validate-any-host
  section: Commands and configuration
  subject: '`validate` with a problem of this host: no single address for `bind_addr` or a template, or a `data_dir` that is no directory; a limit of connections above that of open files'
  consul: 'fails'
  concord: 'passes, and warns if the agent would not start here'
  reason: 'files are often validated on a build host'

- id: template-without-match
  section: Commands and configuration
  subject: 'an agent''s start with an address template that matches nothing, as in `advertise_addr`, `client_addr`, `retry_join` or `recursors`'
  consul: 'starts as if the key were empty, except for `bind_addr`'
  concord: 'does not start, and names the template'
  reason: 'the agent would advertise another address than its file says, or never join; an interface may be up at the next start'

- id: config-out-of-range
  section: Commands and configuration
  subject: 'in a configuration file: a negative duration, count or rate, also to switch something off; an unreadable duration in a key that Consul ignores'
  consul: 'accepted'
  concord: 'refused, unless [the key''s description](configuration.md) gives the value a meaning'
  reason: 'most such values are mistakes'

- id: definition-types
  section: Commands and configuration
  subject: 'in a service or check of a configuration file: a fraction for a whole number, or a list of one value for that value'
  consul: 'cut off; taken as the value'
  concord: 'refused, with the name of the field'
  reason: 'definitions have the same types as in the API'

- id: config-unsupported
  section: Commands and configuration
  subject: 'a Unix socket in `addresses.grpc` or `addresses.grpc_tls`, the CA provider `aws-pca`, or a provider in `retry_join` that the binary [lacks](limits.md)'
  consul: 'accepted'
  concord: 'refused, also by `validate`'
  reason: 'the agent would run without something that its file relies on'

- id: audit-without-sink
  section: Commands and configuration
  subject: '`audit.enabled` without a sink'
  consul: 'a warning, because only Consul Enterprise has an audit log'
  concord: 'refused'
  reason: 'the configuration asked for an audit log'

- id: config-stricter-since
  section: Commands and configuration
  subject: 'a configuration that only older releases of Consul accept, such as `ports.grpc` with a certificate, or cipher suites with TLS 1.3'
  consul: Consul 1.8 accepts it, and Consul 1.23 refuses it
  concord: refused
  reason: Concord reads a file as today's Consul does

- id: config-lenient
  section: Commands and configuration
  subject: 'in a configuration file: a value of another type whose meaning is clear; `""` for a default; one end of a range of ports; an invalid value in a key without effect; a few values and combinations beyond Consul''s bounds, such as cipher suites beside TLS 1.3 in another section'
  consul: 'refused'
  concord: 'accepted; `agent/test/conformance/validation/testdata/rules.txt` lists them'
  reason: 'files that a release has accepted stay valid'

- id: hcl-and-flags
  section: Commands and configuration
  subject: 'a key in `-hcl` that another flag sets too'
  consul: '`-hcl` wins'
  concord: the other flag wins, with a warning
  reason: released setups may rely on it; `migrate check` names such keys

- id: implied-switches
  section: Commands and configuration
  subject: '`acl_datacenter` beside `acl.enabled = false`; `acl_replication_token`'
  consul: turns ACLs on; turns token replication on
  concord: both stay off, with a warning
  reason: released setups may rely on it; `migrate check` names such keys

- id: old-verify-incoming
  section: Commands and configuration
  subject: the deprecated top-level `verify_incoming = true`, without `tls.grpc.verify_incoming`
  consul: does not apply to `ports.grpc_tls`
  concord: that port also requires a client certificate, with a warning
  reason: an upgrade of Concord must not open a port that was closed; `migrate check` names the key

- id: empty-address
  section: Commands and configuration
  subject: '`""` for a key in `addresses`'
  consul: listens on `client_addr`
  concord: does not listen, and warns
  reason: an upgrade of Concord must not open an API that was off
  checked: Nomad finds the DNS address in DNSAddrs, which lists the real listeners

- id: reload-in-force
  section: Commands and configuration
  subject: a reload after a change of a key that needs a restart
  consul: '`/v1/agent/self` shows the new value'
  concord: it shows the value in force, and `reload` names the key on standard error
  reason: the operator must know what the agent does
  checked: Nomad takes GRPCPort, GRPCTLSPort and DNSAddrs from DebugConfig, and needs the values in force

- id: own-internals
  section: Commands and configuration
  subject: the counters of `info`, the keys of `Stats` and `DebugConfig` in `/v1/agent/self`, the details in `/v1/agent/host`, and the tag `ap` of members
  consul: those of its libraries
  concord: those of Concord's own Raft and gossip
  reason: they describe the running agent
  checked: Nomad reads only the license from Stats, and ports and addresses from DebugConfig; Patroni reads SessionTTLMin

- id: command-mistakes
  section: Commands and configuration
  subject: a surplus argument, as in `leave web1`; invalid base64 for `kv put -base64`; an invalid value in `CONSUL_HTTP_SSL`; `services register` of a file without services
  consul: the command runs anyway
  concord: refused
  reason: it would stop *this* agent, write a wrong value, send the token unencrypted, or do nothing
  checked: Nomad runs `connect envoy` with flags only, and sets CONSUL_HTTP_SSL to true or false

- id: dropped-flag
  section: Commands and configuration
  subject: '`-modify-index` without `-cas`; `-session` without `-acquire` or `-release`; `-additional-name-constraint` without `-name-constraint`; a flag that a file of `services register` or `intention create` would override; a flag after a surplus argument'
  consul: the flag is ignored
  concord: refused
  reason: the write would lose its condition, or a token its expiry
  checked: Nomad runs `connect envoy` with flags only

- id: kv-delete-without-key
  section: Commands and configuration
  subject: '`kv delete -recurse` without a key'
  consul: deletes everything
  concord: refused; `""` deletes everything
  reason: an empty shell variable must delete nothing

- id: kv-delete-reports
  section: Commands and configuration
  subject: '`kv delete -recurse`'
  consul: prints one line
  concord: 'also prints the count and [the command that undoes it](guides/history.md#undo-a-deletion) to standard error'
  reason: a mistake must be noticed, and scripts read standard output

- id: socket-without-port
  section: Commands and configuration
  subject: a Unix socket in `addresses.http`, with `ports.http = -1`
  consul: opens no socket
  concord: opens it, with a warning
  reason: released setups may rely on it; `migrate check` names such keys

- id: event-service-name
  section: Commands and configuration
  subject: '`-service` of `exec` and `event`'
  consul: matches the ID of an instance
  concord: matches its ID or its service's name, so it can reach more nodes
  reason: an operator names a service, and IDs are often generated

- id: exec-limits
  section: Commands and configuration
  subject: a command of `exec` that prints more than 1 MiB; that runs for an hour, or while its agent shuts down
  consul: all output is stored; it runs on
  concord: the rest is dropped; it is killed
  reason: the work of an agent and the writes to the servers are bounded

- id: deny-closes-connections
  section: The service mesh
  subject: open connections after a new deny intention
  consul: last 10 minutes
  concord: 'last [10 seconds at most](guides/mesh.md#who-may-connect)'
  reason: a deny must take effect
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: intention-precedence
  section: The service mesh
  subject: the intentions `* => db` and `web => *`, for a call from `web` to `db`
  consul: Envoy lets `web => *` decide
  concord: '`* => db` decides'
  reason: an exact destination has the higher precedence, as Consul documents
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: permissive-port
  section: The service mesh
  subject: '`MutualTLSMode = "permissive"` on a sidecar that is not transparent'
  consul: has no effect
  concord: the built-in proxy forwards calls without TLS on its own port, whatever the intentions say; Envoy refuses them
  reason: the mode accepts connections without mTLS, and released setups may rely on it

- id: jwt-required
  section: The service mesh
  subject: an intention that requires a JWT
  consul: with default allow, none is needed
  concord: it is needed, and TCP is refused
  reason: the operator asked for it
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: jwt-several
  section: The service mesh
  subject: several JWTs in one request
  consul: one must be valid
  concord: all must be valid
  reason: the service may read any of them
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: jwt-list-claim
  section: The service mesh
  subject: a JWT claim that is a list
  consul: never matches
  concord: matches if one element does
  reason: most providers send lists
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: agent-certificates
  section: The service mesh
  subject: certificates of agents
  consul: may call services
  concord: refused
  reason: agents are not services

- id: deny-spellings
  section: The service mesh
  subject: a permission that denies a path, a host or a header value
  consul: matches one spelling
  concord: also matches `//admin`, `/%2fadmin`, other letter case, ports, a trailing dot, and list elements
  reason: services treat them alike
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: intention-qualifiers
  section: The service mesh
  subject: '`team/web` in a write or deletion at `/v1/connect/intentions/exact`; in a read of intentions'
  consul: applies to `web`; refused
  concord: 400; applies to `web`, and commands warn
  reason: an intention must not reach another service; released programs may read so
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: intention-commands
  section: The service mesh
  subject: '`intention delete` that finds nothing; a peer''s service in the output of `intention`; `connect expose` where an intention denies the gateway'
  consul: prints "Intention deleted."; `web`; replaces the intention
  concord: says so, and exits with 0; `peer:east/web`; fails, and changes nothing
  reason: permissions must not change or stay unnoticed
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: index-without-cas
  section: The service mesh
  subject: '`config delete -modify-index` without `-cas`'
  consul: refused
  concord: deletes if the index is current
  reason: released scripts keep working, and keep their condition
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: intention-check
  section: The service mesh
  subject: '`/v1/connect/intentions/check`, `authorize`'
  consul: ignore some rules, `default_intention_policy` and the trust domain
  concord: report what the proxies do
  reason: the response should be true
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: forwarded-client-cert
  section: The service mesh
  subject: '`X-Forwarded-Client-Cert` at a service'
  consul: has the caller's own value before the real one; since 2.0.1, is removed
  concord: has only the real one
  reason: services read it, and no caller can forge it

- id: terminating-client-cert
  section: The service mesh
  subject: '`X-Forwarded-Client-Cert` behind a terminating gateway'
  consul: names the caller
  concord: the gateway does not add it
  reason: not implemented

- id: other-trust-domain
  section: The service mesh
  subject: a caller whose certificate leads to the mesh's root, but names an agent or another cluster's trust domain
  consul: Envoy applies the default intention policy
  concord: refused
  reason: no intention can deny such a caller

- id: root-chain
  section: The service mesh
  subject: the chain above a mesh root that is an intermediate
  consul: listed with the root, and trusted
  concord: neither
  reason: every other CA of the company could sign for the mesh

- id: rewrite-traversal
  section: The service mesh
  subject: '`/public../x`, with a rewrite of `/public` to `/static/`; a path with dot segments at an ingress gateway'
  consul: reaches `/x`; routed as it is
  concord: 400; normalised before a route is chosen
  reason: it is a path traversal
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: zero-limits
  section: The service mesh
  subject: '`Limits` of 0; `RingHashConfig` without a minimum'
  consul: Envoy responds with 503
  concord: treated as not set
  reason: Envoy and the built-in proxy agree
  checked: Nomad passes on a job's proxy settings, and adds none of these

- id: entry-envoy-rejects
  section: The service mesh
  subject: a config entry that Envoy rejects
  consul: blocks all updates
  concord: numbers are clamped; other faults get 400, or are skipped if already stored; an optional `builtin/aws/lambda` with an invalid ARN is stored, skipped and logged
  reason: intentions must reach the proxy
  checked: Nomad writes the ingress and terminating gateway entries that a job describes, and adds no such setting itself

- id: required-extension
  section: The service mesh
  subject: a `Required` extension that fails
  consul: blocks all updates
  concord: removes the listeners of its direction
  reason: it may enforce access control
  checked: Nomad passes on a job's proxy settings, and adds none of these

- id: extension-without-listener
  section: The service mesh
  subject: a `Required` extension that fits no listener of its direction
  consul: is skipped
  concord: fails, unless that direction has no listener, or it is a Lua script or Wasm plugin for [another protocol](guides/mesh.md#envoy-extensions), in `proxy-defaults` or for upstreams
  reason: traffic would pass unchecked

- id: destination-port
  section: The service mesh
  subject: a `Destination` with the port of a call in the mesh
  consul: hides the virtual IPs at that port
  concord: hides only its own addresses
  reason: the mesh must stay reachable

- id: extension-versions
  section: The service mesh
  subject: '`ConsulVersion` and `EnvoyVersion` of an extension'
  consul: it is skipped with other versions
  concord: it always applies, and the write warns
  reason: it may enforce access control

- id: second-tcp-route
  section: The service mesh
  subject: two `tcp-route` entries for one port
  consul: closes the port, and calls both bound
  concord: keeps serving the first; the other is not bound
  reason: a conflict must not stop what runs

- id: shadowed-http-route
  section: The service mesh
  subject: an `http-route` whose matches all belong to other routes
  consul: '`Bound`'
  concord: not bound
  reason: it gets no requests

- id: weightless-rule
  section: The service mesh
  subject: in an `http-route`, a service without a `Weight`; a rule's only service with 0; a rule whose several services all have 0
  consul: since 2.0, gets no requests beside other services; is served, and keeps the 0; responds with 404
  concord: has the weight 1; gets the weight 1; responds with 503
  reason: a route that was written for Consul 1.22 keeps its meaning; the rule matches, but has no service

- id: service-filters
  section: The service mesh
  subject: the filters of a service in an `http-route`
  consul: ignores `RetryFilter` and `TimeoutFilter`, and `URLRewrite` if the rule has several services; a `URLRewrite` without a `Path` undoes the rule's
  concord: applies them; keeps the rule's
  reason: both references list these fields

- id: header-operators
  section: The service mesh
  subject: '`%...%` in header values'
  consul: all of Envoy's operators
  concord: only a fixed list of those that reveal no secret
  reason: the environment has secrets
  checked: Nomad writes the ingress and terminating gateway entries that a job describes, and adds no such setting itself

- id: property-override
  section: The service mesh
  subject: '`builtin/property-override` on listeners'
  consul: any field
  concord: no addresses or filter chains
  reason: proxies would keep old rules
  checked: Nomad passes on a job's proxy settings, and adds none of these

- id: custom-public-listener
  section: The service mesh
  subject: a custom public listener that enforces no intentions
  consul: sent to Envoy
  concord: left out, and logged
  reason: it would admit everybody
  checked: Nomad passes on a job's proxy settings, and adds none of these

- id: raw-envoy-permission
  section: The service mesh
  subject: scripts and raw resources for Envoy
  consul: need `service:write`
  concord: also need `mesh:write`, as in Consul 2.0.4
  reason: they run in the callers' proxies
  checked: Nomad's own settings (envoy_stats_tags, envoy_gateway_*) are none of these; a job that has raw resources needs the permission

- id: border-permission
  section: The service mesh
  subject: the first mesh gateway with a name; a new target of an exported service
  consul: need `service:write`
  concord: '[also need `mesh:write`](acl-rules.md#writes-that-move-the-clusters-border)'
  reason: they decide about the calls of other services

- id: wildcard-source
  section: The service mesh
  subject: an intention with the source `*`
  consul: shown to a token that may read any service's intentions
  concord: shown only to a token that may read the destination's intentions
  reason: its conditions may be secret

- id: redirect-to-peer
  section: The service mesh
  subject: a redirect to a peer's service
  consul: a local service of that name takes precedence
  concord: goes to the peer
  reason: the redirect says so
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: terminating-wildcard
  section: The service mesh
  subject: a service that a terminating gateway lists beside `*`
  consul: loses its own settings
  concord: keeps them
  reason: the gateway needs its certificate
  checked: Nomad writes the ingress and terminating gateway entries that a job describes, and adds no such setting itself

- id: gateway-entry-written
  section: The service mesh
  subject: '`ServiceKind` in `/v1/catalog/gateway-services`; the empty `Meta` of a terminating gateway''s instance'
  consul: the kind when the gateway's entry was written; becomes `{}` when it is written
  concord: the present kind, and none if all instances are Connect-native; stays `null`
  reason: the response does not depend on the order of writes

- id: terminating-admin
  section: The service mesh
  subject: the admin interface of a terminating gateway's Envoy; other clusters of a terminating or mesh gateway
  consul: reachable through a service that points to it; reachable by their name in SNI
  concord: unreachable
  reason: it exposes everything; they include the agent

- id: gateway-panic
  section: The service mesh
  subject: a mesh or terminating gateway's Envoy, while most instances of a service are unhealthy
  consul: also dials the unhealthy ones (Envoy's panic mode)
  concord: dials only healthy ones, and fails the call if there is none
  reason: sidecars and the built-in gateways do the same

- id: virtual-address-of-intention
  section: The service mesh
  subject: a service that only intentions name; one whose last instance is gone, while its proxy stays
  consul: has a virtual address; loses it
  concord: gets one with its first instance in the mesh, or with another config entry; keeps it
  reason: the address exists while it leads to a proxy
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: virtual-address-at-agent
  section: The service mesh
  subject: a sidecar's tagged address `consul-virtual`
  consul: in the catalog, and after the next anti-entropy also in `/v1/agent/services`
  concord: only in the catalog
  reason: the agent's response does not depend on timing
  checked: Nomad registers a service again if the agent shows tagged addresses that it did not send, other than lan and wan

- id: proxy-in-catalog
  section: The service mesh
  subject: an agent's proxy in the catalog, without `?merge-central-config`
  consul: has the settings of `proxy-defaults` and `service-defaults`
  concord: is as it was registered
  reason: a changed entry does not rewrite every registration
  checked: consul-template does not read a proxy's settings; Nomad reads them from the agent

- id: gateway-local-cluster
  section: The service mesh
  subject: '`local_cluster` in a gateway''s metrics, without `-service`'
  consul: the gateway's kind
  concord: its name
  reason: the web UI looks them up by name
  checked: Nomad starts gateways with -proxy-id and without -service, and does not read their metrics

- id: nested-splitters
  section: The service mesh
  subject: nested splitters
  consul: multiply without bound
  concord: at most 2,048 splits
  reason: memory is bounded
  checked: Nomad writes no intentions, routers or resolvers, and the other four no config entries

- id: peer-requests-at-gateway
  section: The service mesh
  subject: requests from peers at a mesh gateway
  consul: decrypted, and routed there
  concord: passed through, and routed by the peer's proxies, without `RequestHeaders` and `ResponseHeaders`
  reason: only the services should read them

- id: jwks-trust
  section: The service mesh
  subject: a `jwt-provider` with an HTTPS URI, and without `TrustedCA`
  consul: Envoy accepts any certificate
  concord: the certificate must be below one of the system's CAs, and for the URI's host; `migrate check` names the entry
  reason: whoever can pose as that server could issue tokens

- id: jwks-timeout
  section: The service mesh
  subject: a `jwt-provider` without `RequestTimeoutMs`; with one below 1000
  consul: no timeout
  concord: 5 s; that timeout
  reason: a new listener waits for the keys, and with it a new deny

- id: jwks-sni
  section: The service mesh
  subject: a `jwt-provider` with an HTTPS URI, and without `UseSNI`
  consul: Envoy sends no SNI
  concord: it sends the URI's host, as with `UseSNI`
  reason: Envoy verifies the certificate for that name, and many servers choose theirs by SNI

- id: empty-proxy-config
  section: The service mesh
  subject: the empty `Config` of a proxy or an upstream
  consul: '`{}` in some responses, and omitted in others'
  concord: omitted
  reason: clients must read both

- id: leaf-index
  section: The service mesh
  subject: the indexes of a leaf certificate
  consul: indexes of the Raft log
  concord: a time in milliseconds, which needs more than 32 bits
  reason: the index must grow over a restart of the agent, and every index can reach 64 bits

- id: cached-leaf
  section: The service mesh
  subject: a leaf certificate in the agent's cache
  consul: anyone gets it, with its key
  concord: needs `service:write`
  reason: the private key is a secret
  checked: consul-template's caLeaf needs service:write in Consul too, unless another client has filled the cache

- id: dataplane-unknown-proxy
  section: The service mesh
  subject: a dataplane's unknown node or proxy ID, with a token that may not read all services
  consul: '`NOT_FOUND`'
  concord: '`PERMISSION_DENIED`, as for a proxy that it may not read'
  reason: any token could find out which nodes and proxies exist
