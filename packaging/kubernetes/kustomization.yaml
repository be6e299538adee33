# The Kustomize base. An overlay sets the image: see docs/how-to/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - tapmesh.yaml
  - admission.yaml
