# Settings of the Martlet service. The keys are the flags of `martlet start`; see `man martlet`.
# Apply changes with `systemctl restart martlet`.

# The service's unit sets marker-file to /var/lib/martlet-marker/started. Once that file exists, the node
# exits if data-dir is empty, instead of founding a second cluster.

# One node on loopback, without TLS or authentication.
name: n1
data-dir: /var/lib/martlet
etcd: 127.0.0.1:2379
kafka: 127.0.0.1:9092
resp: 127.0.0.1:6379
http: 127.0.0.1:8080
cluster: n1=127.0.0.1:2380

# For a cluster of three, change the settings above before the first start, because the data directory
# records the node's name and its cluster. Each node has its own name and addresses, and the same list:
#
#   cluster: n1=10.0.0.1:2380,n2=10.0.0.2:2380,n3=10.0.0.3:2380
#
# Other hosts are served only with peer TLS and logins, or on a trusted network with:
#
#   allow-anonymous: all
