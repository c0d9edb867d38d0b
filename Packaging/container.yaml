# Default settings of the container image: one node, without TLS or authentication. Flags and MARTLET_*
# variables override them. Published ports need MARTLET_ALLOW_ANONYMOUS or a login.
name: n1
data-dir: /var/lib/martlet
etcd: 0.0.0.0:2379
kafka: 0.0.0.0:9092
resp: 0.0.0.0:6379
http: 0.0.0.0:8080
cluster: n1=127.0.0.1:2380

# Correct for clients on the host when ports 2379 and 9092 are published under the same numbers.
etcd-advertised: 127.0.0.1:2379
kafka-advertised: 127.0.0.1:9092
