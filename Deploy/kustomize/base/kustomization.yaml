# Three nodes with TLS and authentication. docs/operations/kubernetes.md has the Secrets and the ConfigMap
# to create first. Do not add a name prefix or suffix: the Pods refer to the Service martlet-headless in a variable.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# registry.example.org/martlet is a placeholder: replace it with `kustomize edit set image` in your overlay.
resources:
  - martlet.yaml
