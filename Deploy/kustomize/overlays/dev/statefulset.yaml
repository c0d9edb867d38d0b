apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: martlet
spec:
  replicas: 1
  minReadySeconds: 0
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Delete
  template:
    spec:
      containers:
        - name: martlet
          env:
            - {name: POD_FOUNDERS, value: "1", valueFrom: null}
            - {name: POD_TLS, value: "false"}
            - {name: POD_AUTH, value: "false"}
            - {name: MARTLET_RESP, value: "0.0.0.0:6379"}
            - {name: MARTLET_ADMIN_API, value: anonymous}
            - {name: MARTLET_LOG_FORMAT, value: text}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {cpu: "1", memory: 512Mi}
          volumeMounts:
            - {mountPath: /etc/martlet/admin, $patch: delete}
            - {mountPath: /etc/martlet/ca, $patch: delete}
            - {mountPath: /etc/martlet/peer-tls, $patch: delete}
            - {mountPath: /etc/martlet/tls, $patch: delete}
      volumes:
        - {name: admin, $patch: delete}
        - {name: ca, $patch: delete}
        - {name: peer-tls, $patch: delete}
        - {name: tls, $patch: delete}
