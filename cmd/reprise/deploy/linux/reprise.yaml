# Settings of a Reprise node. The names are the flags of "reprise serve --help". After a change:
#
#   sudo -u reprise reprise serve --config /etc/reprise/reprise.yaml --check
#   sudo systemctl restart reprise

# ---- EITHER a standalone node, which only this machine can reach ----

# For a cluster, delete these three lines instead of editing them. Once a standalone node has run,
# its data folder holds a cluster of its own, and can never join another.
data: /var/lib/reprise/standalone
listen: 127.0.0.1:9092
init: true

# ---- OR a node of a cluster ----

#data: /var/lib/reprise/node
#listen: 0.0.0.0:9092

# The address at which clients and other nodes reach this node.
#advertise: broker-1.example.org:9092

# The node's rack or availability zone. The replicas of a partition are spread over racks.
#rack: zone-a

# Give all nodes the same list. With init, a new node founds a cluster when all nodes of the list
# have answered that they know none.
#join: [broker-1.example.org:9092, broker-2.example.org:9092, broker-3.example.org:9092]
#init: true

# TLS. The certificate names the advertised host, and is valid for servers and clients. Install
# keys and secrets with: sudo install -m 640 -g reprise FILE /etc/reprise/
#tls-cert: /etc/reprise/node.pem
#tls-key: /etc/reprise/node.key
#tls-ca: /etc/reprise/ca.pem

# Users and ACLs. With "requested", a client may log in by password, without a certificate.
#auth: true
#tls-client-auth: requested
#super-users: User:admin
#first-user: admin
#first-password-file: /etc/reprise/admin.password

# The nodes authenticate each other by this secret. Create it once: openssl rand -hex 32
#peer-secret-file: /etc/reprise/peer.secret

# ---- For both ----

# /metrics, /healthz and /readyz, over HTTP. With auth or tls-ca, only a scrape with the token in the
# file sees the names of topics, groups and users.
monitor: 127.0.0.1:9640
#monitor-token-file: /etc/reprise/metrics.token

# The schema registry, with Confluent's API. It uses the node's TLS, users and ACLs. On a node of a
# cluster, write 0.0.0.0:8081.
#schema-registry: 127.0.0.1:8081

# A disk of its own for the journal, the node's write-ahead log. Mount it here, and give it to the
# user reprise. A node that has run before must have its journal moved first.
#journal: /var/lib/reprise/journal-disk

# Memory for records. With requests, answers and replication, they take up to 7 times as much.
#memory-bytes: 67108864

# New records are refused when the disk has less free space.
#reserve-bytes: 268435456

# One of debug, info, warn and error. Read the log with: journalctl -u reprise
#log-level: info
