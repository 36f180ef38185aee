# A nightly backup whose runs never overlap, including runs that you start manually.
# See docs/tutorials/cronjob.md.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup
spec:
  schedule: "0 3 * * *"
  # Keeps scheduled runs from piling up in the wait queue. It ignores manually started Jobs.
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          annotations:
            exactly-one-pod-hook.kaidotio.github.io/exactly-one-pod: "true"
            exactly-one-pod-hook.kaidotio.github.io/key: backup
            exactly-one-pod-hook.kaidotio.github.io/expiration: "60"
            exactly-one-pod-hook.kaidotio.github.io/policy: wait
        spec:
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: backup
              image: docker.io/library/busybox:1.37
              command:
                - sh
                - -c
                - |
                  log() { echo "$(date +%T) $HOSTNAME $1"; }
                  log started
                  sleep 30
                  log finished
              resources:
                requests:
                  cpu: 10m
                  memory: 16Mi
                limits:
                  memory: 16Mi
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop:
                    - ALL
