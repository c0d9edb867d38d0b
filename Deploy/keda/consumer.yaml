# Scales the consumers of the topic "orders" by the lag of their group "billing". Needs KEDA, and the Secret
# "billing" with the keys username, password and ca.crt: see docs/operations/kubernetes.md.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: billing
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: billing
  template:
    metadata:
      labels:
        app.kubernetes.io/name: billing
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        # Replace this with your application.
        - name: consumer
          image: registry.example.org/martlet:0.3.0
          command: [martlet, consume, orders, --group=billing, --follow, --from=start]
          args:
            - --endpoints=martlet:9092
            - --cacert=/etc/billing/ca.crt
            - --user=billing
            - --password-file=/etc/billing/password
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: login, mountPath: /etc/billing, readOnly: true}
      volumes:
        - name: login
          secret:
            secretName: billing
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: billing
spec:
  secretTargetRef:
    - {parameter: username, name: billing, key: username}
    - {parameter: password, name: billing, key: password}
    - {parameter: ca, name: billing, key: ca.crt}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: billing
spec:
  scaleTargetRef:
    name: billing
  minReplicaCount: 0
  # KEDA also stops at the topic's partition count.
  maxReplicaCount: 6
  triggers:
    - type: kafka
      authenticationRef:
        name: billing
      metadata:
        # KEDA connects from its own namespace, so it needs the full name.
        bootstrapServers: martlet.default.svc.cluster.local:9092
        topic: orders
        consumerGroup: billing
        # One consumer for every 1,000 unread records.
        lagThreshold: "1000"
        offsetResetPolicy: earliest
        sasl: scram_sha256
        tls: enable
