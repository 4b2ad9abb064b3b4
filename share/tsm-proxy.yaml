# The configuration of tsm-proxy: a key for every option, with its default. See tsm-proxy(1).
# Sizes: 25000000, 512M, 1G. Intervals: 500ms, 10s, 30m. An empty string leaves an option unset.
# Commented-out keys get a lower default on a small machine, unless you set them.

# ---- the servers behind the proxy: set either cluster or backend ----
cluster: ""             # members of the metadata group: [a:8086, b:8086, c:8086]
backend: ""             # replicated influxds: [http://influx1:8086, http://influx2:8086]
peer: ""                # other proxies in front of the same influxds

# ---- HTTP ----
bind: 127.0.0.1:7076
page: "yes"
tls-certificate: ""
tls-key: ""
no-tls: false
tls-min-version: "1.2"
threads: 0
max-connections: 2500
max-body-size: 25000000

# ---- the spool: a disk queue of writes for servers that are down ----
data: ./tsm-spool
spool-size: 4G
drain-limit: 32M

# ---- authentication; see docs/security.md ----
auth: false
no-auth: false
ping-auth: false
metrics-auth: false
remote-first-admin: false
allow-origins: ""

# ---- how the proxy logs in; the password is in password-file, or in TSM_PASSWORD ----
user: ""
password-file: ""
jwt-secret: ""
ca-file: ""
insecure: false

# ---- queries ----
influxdb-version: 1.8
#query-memory: 256M
query-timeout: 0s
max-concurrent-queries: 0

# ---- logging, and memory ----
log-queries-after: 0s
log-requests: false
quiet: false
#memory: 1G
