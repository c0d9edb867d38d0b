# Three nodes without TLS or authentication, for development: docker compose up --build --wait
#
#           from a container on this network    from the host
#   etcd    n1:2379,n2:2379,n3:2379             127.0.0.1:12379,127.0.0.1:22379,127.0.0.1:32379
#   Kafka   n1:9092,n2:9092,n3:9092             127.0.0.1:19092,127.0.0.1:19093,127.0.0.1:19094
#   Redis   n1:6379,n2:6379,n3:6379             127.0.0.1:16379,127.0.0.1:16380,127.0.0.1:16381
#   HTTP    n1:8080,n2:8080,n3:8080             127.0.0.1:18080,127.0.0.1:18081,127.0.0.1:18082
name: martlet

x-node: &node
  build: .
  environment:
    MARTLET_ALLOW_ANONYMOUS: all
    MARTLET_CLUSTER: n1=n1:2380,n2=n2:2380,n3=n3:2380
    MARTLET_DATA_DIR: /var/lib/martlet
    MARTLET_ETCD: 0.0.0.0:2379
    MARTLET_HTTP: 0.0.0.0:8080
    MARTLET_KAFKA: 0.0.0.0:9092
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
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 65536

services:
  n1:
    <<: *node
    command: >-
      start --name n1 --etcd-advertised n1:2379 --kafka-advertised n1:9092
      --listener protocol=etcd,name=external,address=0.0.0.0:12379,advertise=127.0.0.1:12379
      --listener protocol=kafka,name=external,address=0.0.0.0:19092,advertise=127.0.0.1:19092
    ports: ["127.0.0.1:12379:12379", "127.0.0.1:19092:19092", "127.0.0.1:16379:6379", "127.0.0.1:18080:8080"]
    volumes: ["n1:/var/lib/martlet", "n1-marker:/var/lib/martlet-marker"]

  n2:
    <<: *node
    command: >-
      start --name n2 --etcd-advertised n2:2379 --kafka-advertised n2:9092
      --listener protocol=etcd,name=external,address=0.0.0.0:22379,advertise=127.0.0.1:22379
      --listener protocol=kafka,name=external,address=0.0.0.0:19093,advertise=127.0.0.1:19093
    ports: ["127.0.0.1:22379:22379", "127.0.0.1:19093:19093", "127.0.0.1:16380:6379", "127.0.0.1:18081:8080"]
    volumes: ["n2:/var/lib/martlet", "n2-marker:/var/lib/martlet-marker"]

  n3:
    <<: *node
    command: >-
      start --name n3 --etcd-advertised n3:2379 --kafka-advertised n3:9092
      --listener protocol=etcd,name=external,address=0.0.0.0:32379,advertise=127.0.0.1:32379
      --listener protocol=kafka,name=external,address=0.0.0.0:19094,advertise=127.0.0.1:19094
    ports: ["127.0.0.1:32379:32379", "127.0.0.1:19094:19094", "127.0.0.1:16381:6379", "127.0.0.1:18082:8080"]
    volumes: ["n3:/var/lib/martlet", "n3-marker:/var/lib/martlet-marker"]

volumes:
  n1:
  n2:
  n3:
  n1-marker:
  n2-marker:
  n3-marker:
