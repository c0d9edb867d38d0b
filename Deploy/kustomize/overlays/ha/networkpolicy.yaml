apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: martlet
spec:
  podSelector:
    matchLabels: &cluster
      app.kubernetes.io/name: martlet
      app.kubernetes.io/instance: martlet
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: *cluster
    # etcd, Kafka, Redis, the admin API, and metrics.
    - ports: [{port: 2379}, {port: 9092}, {port: 6379}, {port: 8443}, {port: 8080}]
