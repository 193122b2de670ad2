# SPDX-License-Identifier: Apache-2.0
# Copyright the Promtact authors
#
# Qualifies a volume of one storage class. The Job completes only if the volume is qualified.
# It has not run on a Kubernetes cluster; docs/hosts/fleet.md says what was tested instead.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: promtact-gates
spec:
  # storageClassName: the class to test; without it, the cluster's default
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 10Gi # use the real size: cloud volumes get faster as they grow
---
apiVersion: batch/v1
kind: Job
metadata:
  name: promtact-gates
spec:
  backoffLimit: 0 # a second attempt could hide a stall
  activeDeadlineSeconds: 1800
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false # a Service named promtact-* would set PROMTACT_* variables
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault # as for your database; it usually denies io_uring
      containers:
        - name: gates
          image: registry.example.com/promtact:0.11.0 # push the OCI archive of `make portable`
          args:
            - gates
            - run
            - hardware_health
            - direct_wal
            - durable_write_file
            - host_health
            - disk_at_work
            - write_load
            - --directory=/data
            - --out=/data/promtact-results
            - --duration=10m
            - --require-qualified
          resources:
            requests: # no CPU limit: throttling would look like stalls of the disk
              cpu: "1"
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: promtact-gates
