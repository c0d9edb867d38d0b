apiVersion: v2
name: martlet-operator
description: Runs Martlet clusters, and manages their tenants, keyspaces, topics, users and backups
type: application
version: 0.3.0
appVersion: "0.3.0"
kubeVersion: ">=1.28.0-0"
keywords: [etcd, kafka, operator]
annotations:
  artifacthub.io/category: streaming-messaging
  artifacthub.io/operator: "true"
