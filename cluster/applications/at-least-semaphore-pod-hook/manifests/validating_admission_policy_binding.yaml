apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: at-least-semaphore-pod-hook
spec:
  policyName: at-least-semaphore-pod-hook
  validationActions:
    - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: at-least-semaphore-pod-hook-holder-label
spec:
  policyName: at-least-semaphore-pod-hook-holder-label
  validationActions:
    - Deny
