# The configuration of tsm-proxy: a key for every option, with its default. See tsm-proxy(1).
# Sizes: 25000000, 512M, 1G. Intervals: 500ms, 10s, 30m. An empty text means: not given.
# Keys after a # have a lower default in a small cgroup, as long as they are not given.

# ---- what is behind it: one of the two ----
cluster: ""             # members of the first group: [a:8086, b:8086, c:8086]
backend: ""             # influxds that each have everything: [http://influx1:8086, http://influx2:8086]
peer: ""                # other proxies in front of the same influxds

# ---- HTTP ----
bind: 127.0.0.1:7076
page: "yes"
tls-certificate: ""
tls-key: ""
threads: 0
max-connections: 2500
max-body-size: 25000000

# ---- the spool: what servers that are away have to get ----
data: ./tsm-spool
spool-size: 4G
drain-limit: 32M

# ---- authentication; see docs/security.md ----
auth: false
ping-auth: false
# The default is false, but metrics name databases and servers. It has no effect without auth.
metrics-auth: true
allow-origins: ""

# ---- how the proxy logs in; the password is in the file, or in TSM_PASSWORD ----
user: ""
password-file: ""
jwt-secret: ""
ca-file: ""
insecure: false

# ---- queries ----
influxdb-version: 1.8
#query-memory: 64M
query-timeout: 0s
max-concurrent-queries: 0

# ---- what is logged, and memory ----
log-queries-after: 0s
log-requests: false
quiet: false
#memory: 1G
