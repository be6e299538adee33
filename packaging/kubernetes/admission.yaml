# RBAC cannot limit a pod to the conditions of its own node. Without this policy, a worker could change the labels and
# addresses by which managers are chosen. It needs Kubernetes 1.30.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: tapmesh
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [nodes/status]
  matchConditions:
    - name: tapmesh
      expression: request.userInfo.username == 'system:serviceaccount:tapmesh:tapmesh'
  validations:
    - message: a tapmesh pod may update only its own node
      expression: >-
        object.metadata.name in request.userInfo.?extra[?'authentication.kubernetes.io/node-name'].orValue([])
    - message: a tapmesh pod may not change the metadata or addresses of its node
      expression: >-
        object.metadata.?labels == oldObject.metadata.?labels &&
        object.metadata.?annotations == oldObject.metadata.?annotations &&
        object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
        object.metadata.?finalizers == oldObject.metadata.?finalizers &&
        object.status.?addresses == oldObject.status.?addresses
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: tapmesh
spec:
  policyName: tapmesh
  validationActions: [Deny]
