# One small node without TLS or authentication. Deleting it deletes its data.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: martlet-dev
resources:
  - namespace.yaml
  - ../../base
patches:
  - path: statefulset.yaml
  - patch: |
      apiVersion: policy/v1
      kind: PodDisruptionBudget
      metadata: {name: martlet}
      $patch: delete
  - target: {kind: StatefulSet}
    patch: |
      - {op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 2Gi}
