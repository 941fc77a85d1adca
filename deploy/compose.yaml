# Three servers on one host, to try a cluster: docker compose -f deploy/compose.yaml up --build
# HTTP is at 127.0.0.1:8500, and DNS at 127.0.0.1:8600.
name: concord

x-server: &server
  image: concord
  command: [agent, -server, -bootstrap-expect=3, -data-dir=/var/lib/concord, -client=0.0.0.0, -ui,
    -retry-join=server1, -retry-join=server2, -retry-join=server3, -retry-interval=1s]
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]

services:
  server1:
    <<: *server
    build: {context: .., dockerfile: deploy/Dockerfile}
    hostname: server1
    volumes: ["server1:/var/lib/concord"]
    ports: ["127.0.0.1:8500:8500", "127.0.0.1:8600:8600", "127.0.0.1:8600:8600/udp"]
  server2:
    <<: *server
    hostname: server2
    volumes: ["server2:/var/lib/concord"]
  server3:
    <<: *server
    hostname: server3
    volumes: ["server3:/var/lib/concord"]

volumes: {server1: {}, server2: {}, server3: {}}
