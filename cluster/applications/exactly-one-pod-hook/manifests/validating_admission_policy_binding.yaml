apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook
spec:
  policyName: exactly-one-pod-hook
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: exactly-one-pod-hook-holder-label
spec:
  policyName: exactly-one-pod-hook-holder-label
  validationActions:
    - Deny
