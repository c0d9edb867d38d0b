apiVersion: v1
kind: Namespace
metadata:
  name: martlet-dev
  labels:
    pod-security.kubernetes.io/enforce: restricted
