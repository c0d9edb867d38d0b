apiVersion: v2
name: martlet
description: One replicated server for the etcd v3 API and the Kafka protocol
type: application
version: 0.3.0
appVersion: "0.3.0"
kubeVersion: ">=1.28.0-0"
keywords: [etcd, kafka, raft, streaming, coordination]
annotations:
  artifacthub.io/category: streaming-messaging
