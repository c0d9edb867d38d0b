# Three nodes with TLS and required logins: docker compose up --build --wait
# With CLUSTER_SECURITY=none at the first start, the cluster has neither. docs/install.md says how to connect.
#
#           from a container on this network    from the host
#   etcd    n1:2379,n2:2379,n3:2379             127.0.0.1:12379,127.0.0.1:22379,127.0.0.1:32379
#   Kafka   n1:9092,n2:9092,n3:9092             127.0.0.1:19092,127.0.0.1:19093,127.0.0.1:19094
#   Redis   n1:6379,n2:6379,n3:6379             127.0.0.1:16379,127.0.0.1:16380,127.0.0.1:16381
#   HTTP    n1:8080,n2:8080,n3:8080             127.0.0.1:18080,127.0.0.1:18081,127.0.0.1:18082
#   Console n1:8443,n2:8443,n3:8443             127.0.0.1:18443,127.0.0.1:18444,127.0.0.1:18445
name: martlet

x-container: &container
  build: .
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  depends_on:
    setup: {condition: service_completed_successfully}
  environment:
    MARTLET_CLUSTER: n1=n1:2380,n2=n2:2380,n3=n3:2380
    MARTLET_CONFIG: /etc/martlet/cluster/martlet.yaml
    MARTLET_CONTEXTS: /etc/martlet/cluster/contexts.yaml
    MARTLET_DATA_DIR: /var/lib/martlet
    MARTLET_HTTP: 0.0.0.0:8080
    # On a second volume, so that nodes that have lost their data found no second cluster.
    MARTLET_MARKER_FILE: /var/lib/martlet-marker/started
    MARTLET_PEER: 0.0.0.0:2380
    MARTLET_RESP: 0.0.0.0:6379
  healthcheck:
    # The image has no curl.
    test:
      - CMD
      - bash
      - -c
      - >-
        exec 3<>/dev/tcp/127.0.0.1/8080 &&
        printf 'GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n' >&3 &&
        read -r _ status _ <&3 && ((status == 200))
    interval: 5s
    timeout: 5s
    start_period: 60s
  restart: unless-stopped
  stop_grace_period: 30s
  ulimits:
    nofile: 65536

services:
  # Decides the cluster's security, once. Nodes that already have data were founded open, and stay so.
  setup:
    <<: *container
    environment:
      SECURITY: ${CLUSTER_SECURITY:-password}
    entrypoint: [bash, -ec]
    command:
      - |
        [[ ! -e martlet.yaml ]] || exit 0
        if [[ $$SECURITY == none ]] || compgen -G '/nodes/*/node.json'; then
          echo 'allow-anonymous: all' >next.yaml
        else
          rm -f ./*
          martlet certs init --dir .
          head -c 24 /dev/urandom | base64 | tr +/ xy >admin.txt
          cat >contexts.yaml <<END
        current-context: local
        contexts:
          local:
            etcd-endpoints: [localhost:2379]
            cacert: client-ca.pem
            user: admin
            password-file: admin.txt
        END
          cat >next.yaml <<END
        ca-dir: /etc/martlet/cluster
        initial-admin-password-file: /etc/martlet/cluster/admin.txt
        listener: protocol=http,name=admin,address=0.0.0.0:8443,tls=on
        END
        fi
        sync -f .
        mv next.yaml martlet.yaml
    # At the image's working directory, so that a new volume belongs to the image's user.
    volumes: ["cluster:/var/lib/martlet", "n1:/nodes/n1:ro", "n2:/nodes/n2:ro", "n3:/nodes/n3:ro"]

  n1:
    <<: *node
    command: >-
      start --name n1
      --etcd 0.0.0.0:2379,0.0.0.0:12379 --etcd-advertised n1:2379,127.0.0.1:12379
      --kafka 0.0.0.0:9092,0.0.0.0:19092 --kafka-advertised n1:9092,127.0.0.1:19092
    ports: ["127.0.0.1:12379:12379", "127.0.0.1:19092:19092", "127.0.0.1:16379:6379", "127.0.0.1:18080:8080", "127.0.0.1:18443:8443"]
    volumes: ["n1:/var/lib/martlet", "n1-marker:/var/lib/martlet-marker", "cluster:/etc/martlet/cluster:ro"]

  n2:
    <<: *node
    command: >-
      start --name n2
      --etcd 0.0.0.0:2379,0.0.0.0:22379 --etcd-advertised n2:2379,127.0.0.1:22379
      --kafka 0.0.0.0:9092,0.0.0.0:19093 --kafka-advertised n2:9092,127.0.0.1:19093
    ports: ["127.0.0.1:22379:22379", "127.0.0.1:19093:19093", "127.0.0.1:16380:6379", "127.0.0.1:18081:8080", "127.0.0.1:18444:8443"]
    volumes: ["n2:/var/lib/martlet", "n2-marker:/var/lib/martlet-marker", "cluster:/etc/martlet/cluster:ro"]

  n3:
    <<: *node
    command: >-
      start --name n3
      --etcd 0.0.0.0:2379,0.0.0.0:32379 --etcd-advertised n3:2379,127.0.0.1:32379
      --kafka 0.0.0.0:9092,0.0.0.0:19094 --kafka-advertised n3:9092,127.0.0.1:19094
    ports: ["127.0.0.1:32379:32379", "127.0.0.1:19094:19094", "127.0.0.1:16381:6379", "127.0.0.1:18082:8080", "127.0.0.1:18445:8443"]
    volumes: ["n3:/var/lib/martlet", "n3-marker:/var/lib/martlet-marker", "cluster:/etc/martlet/cluster:ro"]

volumes:
  cluster:
  n1:
  n2:
  n3:
  n1-marker:
  n2-marker:
  n3-marker:
