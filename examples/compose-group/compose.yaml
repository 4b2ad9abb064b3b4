# A group of three, which keeps working while any one is down: see docs/container.md.
# It needs the file cluster.key. Create the administrator inside a container.
x-member: &member
  image: localhost/tsmkit
  restart: unless-stopped
  stop_grace_period: 1m
  secrets: [cluster.key]
  environment:
    INFLUXDB_HTTP_AUTH_ENABLED: "true"
    TSM_RAFTD_RAFT_BIND: ":8090"
    TSM_RAFTD_CLUSTER_KEY: /run/secrets/cluster.key
    TSM_RAFTD_JOIN: a:8090,b:8090,c:8090
    TSM_RAFTD_BOOTSTRAP_EXPECT: "3"
  healthcheck:
    test: curl -fsS http://localhost:8086/health
    interval: 5s
    start_period: 1m

# In the short form of a volume, Compose would take "a:/" for a Windows drive.
services:
  a:
    <<: *member
    hostname: a
    ports: ["127.0.0.1:8086:8086"]
    volumes: [{type: volume, source: a, target: /var/lib/influxdb}]
  b:
    <<: *member
    hostname: b
    ports: ["127.0.0.1:8186:8086"]
    volumes: [{type: volume, source: b, target: /var/lib/influxdb}]
  c:
    <<: *member
    hostname: c
    ports: ["127.0.0.1:8286:8086"]
    volumes: [{type: volume, source: c, target: /var/lib/influxdb}]

secrets:
  cluster.key:
    file: ./cluster.key

volumes:
  a:
  b:
  c:
