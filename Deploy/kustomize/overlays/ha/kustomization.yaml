# Five nodes that must be spread evenly over the zones, with reserved resources and a closed peer port.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: martlet
resources:
  - ../../base
  - networkpolicy.yaml
patches:
  - path: statefulset.yaml
  - target: {kind: StatefulSet}
    patch: |
      - {op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 100Gi}
      - {op: replace, path: /spec/template/spec/topologySpreadConstraints/0/whenUnsatisfiable, value: DoNotSchedule}
      - {op: add, path: /spec/template/spec/topologySpreadConstraints/0/minDomains, value: 3}
