# A pod whose application sees the cluster's file system at /sandstore/files (docs/operations/kubernetes.md).
# It fits the release `sandstore` in the same namespace. Set the images first, and see `env` for TLS.
#
# The sidecar is privileged, which Kubernetes requires for mount propagation. The application is not.
apiVersion: v1
kind: Pod
metadata:
  name: mount-example
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  # The mount has to see the programs that use it (docs/guides/mount.md#containers).
  shareProcessNamespace: true
  # The sidecar stops last, and may need two minutes to flush what was written.
  terminationGracePeriodSeconds: 150
  initContainers:
    # The runtime creates the working directory. The mount point lies below the volume's root, so that a restarted
    # sidecar can replace a dead mount. Only root may write there, so nothing lands on the local disk by mistake.
    - name: mount-point
      image: &sandstore sandstore:local
      args: [version]
      workingDir: /sandstore/files
      volumeMounts:
        - {name: shared, mountPath: /sandstore}
    - name: mount
      image: *sandstore
      restartPolicy: Always
      args: [mount, "sandstore:8080", /sandstore/files, --foreground, -o, allow_other]
      env:
        # Root's keys. Give an application a user of its own instead.
        - name: SANDSTORE_ACCESS_KEY
          valueFrom: {secretKeyRef: {name: sandstore-credentials, key: root-access-key}}
        - name: SANDSTORE_SECRET_KEY
          valueFrom: {secretKeyRef: {name: sandstore-credentials, key: root-secret-key}}
        # With TLS:
        # - {name: SANDSTORE_TLS_CA, value: /etc/sandstore/ca.crt}
      securityContext: {privileged: true, runAsUser: 0}
      volumeMounts:
        - {name: shared, mountPath: /sandstore, mountPropagation: Bidirectional}
        - {name: ca, mountPath: /etc/sandstore, readOnly: true}
    - name: await-mount
      image: &application debian:bookworm-slim
      command: [sh, -c, "until mountpoint -q /sandstore/files; do sleep 1; done"]
      securityContext: &unprivileged
        runAsUser: 1000
        runAsGroup: 1000
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      volumeMounts: &files
        - {name: shared, mountPath: /sandstore, mountPropagation: HostToContainer}
  containers:
    - name: application
      image: *application
      command: [sh, -c, "trap exit TERM; sleep infinity & wait"]
      securityContext: *unprivileged
      volumeMounts: *files
  volumes:
    # In memory, because the kubelet deletes the content of a volume on disk, and would descend into a leftover mount.
    - name: shared
      emptyDir: {medium: Memory, sizeLimit: 1Mi}
    - name: ca
      configMap: {name: sandstore-ca, optional: true}
