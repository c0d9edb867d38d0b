# Generated from the Helm chart by Packaging/kustomize-base. Do not edit.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: martlet
  labels:
    app.kubernetes.io/name: "martlet"
    app.kubernetes.io/instance: "martlet"
    app.kubernetes.io/version: "0.3.0"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "martlet"
      app.kubernetes.io/instance: "martlet"
      app.kubernetes.io/component: node
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: martlet
  labels:
    app.kubernetes.io/name: "martlet"
    app.kubernetes.io/instance: "martlet"
    app.kubernetes.io/version: "0.3.0"
automountServiceAccountToken: false
---
apiVersion: v1
kind: Service
metadata:
  name: martlet
  labels:
    app.kubernetes.io/name: "martlet"
    app.kubernetes.io/instance: "martlet"
    app.kubernetes.io/version: "0.3.0"
spec:
  selector:
    app.kubernetes.io/name: "martlet"
    app.kubernetes.io/instance: "martlet"
    app.kubernetes.io/component: node
  ports:
    - {name: admin, port: 8443, targetPort: admin}
    - {name: etcd, port: 2379, targetPort: etcd}
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: resp, port: 6379, targetPort: resp}
---
apiVersion: v1
kind: Service
metadata:
  name: martlet-headless
  labels:
    app.kubernetes.io/name: "martlet"
    app.kubernetes.io/instance: "martlet"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "martlet"
    app.kubernetes.io/instance: "martlet"
    app.kubernetes.io/component: node
  ports:
    - {name: admin, port: 8443, targetPort: admin}
    - {name: etcd, port: 2379, targetPort: etcd}
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: resp, port: 6379, targetPort: resp}
    - {name: peer, port: 2380, targetPort: peer}
    - {name: http, port: 8080, targetPort: http}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: martlet
  labels:
    app.kubernetes.io/name: "martlet"
    app.kubernetes.io/instance: "martlet"
    app.kubernetes.io/version: "0.3.0"
spec:
  replicas: 3
  serviceName: martlet-headless
  podManagementPolicy: Parallel
  minReadySeconds: 5
  updateStrategy:
    type: RollingUpdate
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: "martlet"
      app.kubernetes.io/instance: "martlet"
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: martlet
        app.kubernetes.io/name: martlet
    spec:
      serviceAccountName: martlet
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 90
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  app.kubernetes.io/component: node
                  app.kubernetes.io/instance: martlet
                  app.kubernetes.io/name: martlet
              topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/component: node
              app.kubernetes.io/instance: martlet
              app.kubernetes.io/name: martlet
      containers:
        - name: martlet
          image: "registry.example.org/martlet:0.3.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          command: [martlet-pod, start]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_DOMAIN
              value: martlet-headless.$(POD_NAMESPACE).svc.cluster.local
            - name: POD_TLS
              value: "true"
            - name: POD_AUTH
              value: "true"
            - name: POD_FOUNDERS
              valueFrom:
                configMapKeyRef:
                  name: martlet-founders
                  key: POD_FOUNDERS
                  optional: true
            - name: POD_CERT_HOSTS
              value: "martlet martlet.$(POD_NAMESPACE) martlet.$(POD_NAMESPACE).svc martlet.$(POD_NAMESPACE).svc.cluster.local"
            - name: POD_DRAIN_SECONDS
              value: "45"
            - name: MARTLET_RACK
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: MARTLET_LOG_FORMAT
              value: "json"
          ports:
            - {name: admin, containerPort: 8443}
            - {name: etcd, containerPort: 2379}
            - {name: kafka, containerPort: 9092}
            - {name: resp, containerPort: 6379}
            - {name: peer, containerPort: 2380}
            - {name: http, containerPort: 8080}
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          lifecycle:
            preStop:
              exec:
                command: [martlet-pod, drain]
          resources:
            limits:
              cpu: "2"
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/martlet}
            - {name: run, mountPath: /run/martlet}
            - {name: admin, mountPath: /etc/martlet/admin, readOnly: true}
            - {name: peer-tls, mountPath: /etc/martlet/peer-tls, readOnly: true}
            - {name: tls, mountPath: /etc/martlet/tls, readOnly: true}
            - {name: ca, mountPath: /etc/martlet/ca, readOnly: true}
      volumes:
        - name: run
          emptyDir: {sizeLimit: 1Mi}
        - name: admin
          secret:
            secretName: martlet-admin
            defaultMode: 288 # 0440
        - name: peer-tls
          secret:
            secretName: martlet-peer-tls
            defaultMode: 288 # 0440
            optional: true
        - name: tls
          secret:
            secretName: martlet-tls
            defaultMode: 288 # 0440
            optional: true
        - name: ca
          projected:
            defaultMode: 288
            sources:
              - secret: {name: martlet-ca, optional: true}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
