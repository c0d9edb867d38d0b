# Settings of the Martlet service. The keys are the flags of `martlet start`; see `man martlet`.
# Apply changes with `systemctl restart martlet`.

# The service's unit sets marker-file to /var/lib/martlet-marker/started. Once that file exists, the node
# exits if data-dir is empty, instead of founding a second cluster.

# `sudo martlet init` or `sudo martlet join` replaces this file with the settings of a secured cluster, unless
# you have changed it or started the service. As it is, it runs one node on loopback, without TLS or logins.
name: n1
data-dir: /var/lib/martlet
etcd: 127.0.0.1:2379
kafka: 127.0.0.1:9092
resp: 127.0.0.1:6379
http: 127.0.0.1:8080
cluster: n1=127.0.0.1:2380
