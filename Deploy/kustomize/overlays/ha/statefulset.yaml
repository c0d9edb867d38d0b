apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: martlet
spec:
  replicas: 5
  template:
    spec:
      containers:
        - name: martlet
          resources:
            requests: {cpu: "4", memory: 8Gi}
            limits: {cpu: "4", memory: 8Gi}
