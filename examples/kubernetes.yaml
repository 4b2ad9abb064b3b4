# A group of three, which keeps working while any one is down: see docs/container.md.
# It needs the Secret `tsmkit`, and the image in a place from which the cluster can pull it.
apiVersion: v1
kind: Service
metadata:
  name: tsmkit
spec:
  selector: {app.kubernetes.io/name: tsmkit}
  ports: [{name: http, port: 8086, targetPort: http}]
---
apiVersion: v1
kind: Service
metadata:
  name: tsmkit-members
spec:
  clusterIP: None
  # Members must find each other before any of them can be ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: tsmkit}
  ports: [{name: raft, port: 8090, targetPort: raft}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: tsmkit
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: tsmkit}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tsmkit
spec:
  replicas: 3
  serviceName: tsmkit-members
  # The default policy would wait for the first pod, which cannot get ready alone.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: tsmkit}
  template:
    metadata:
      labels: {app.kubernetes.io/name: tsmkit}
    spec:
      automountServiceAccountToken: false
      # A service named influxdb would add INFLUXDB_* variables, which the server takes as settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 300
      securityContext:
        runAsNonRoot: true
        runAsUser: 1500
        runAsGroup: 1500
        fsGroup: 1500
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: tsmkit}
      containers:
        - name: server
          image: &image localhost/tsmkit
          imagePullPolicy: IfNotPresent
          args: [influxd]
          env: &env
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: DOMAIN
              value: tsmkit-members.$(NAMESPACE).svc.cluster.local
            # Other pods cannot resolve the default, which is the short host name.
            - name: TSM_RAFTD_RAFT_ADDRESS
              value: $(POD).$(DOMAIN):8090
            - name: TSM_RAFTD_RAFT_BIND
              value: ":8090"
            - name: TSM_RAFTD_JOIN
              value: tsmkit-0.$(DOMAIN):8090,tsmkit-1.$(DOMAIN):8090,tsmkit-2.$(DOMAIN):8090
            - name: TSM_RAFTD_BOOTSTRAP_EXPECT
              value: "3"
            - name: TSM_RAFTD_CLUSTER_KEY
              value: /run/tsmkit/cluster.key
            - name: TSM_RAFTD_BACKUP_BIND
              value: none
            - name: INFLUXDB_HTTP_AUTH_ENABLED
              value: "true"
          ports:
            - {name: http, containerPort: 8086}
            - {name: raft, containerPort: 8090}
          # A start may take 30 minutes to replay the log.
          startupProbe:
            httpGet: {path: /ping, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 360
          livenessProbe:
            httpGet: {path: /ping, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources: &resources
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext: &security
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: &mounts
            - {name: data, mountPath: /var/lib/influxdb}
            - {name: secret, mountPath: /run/tsmkit, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            - {name: tmp, mountPath: /var/tmp}
      # The first administrator must be created in a pod. A new volume joins without an HTTP port,
      # and the server starts only when the group has an administrator.
      initContainers:
        - name: join
          image: *image
          imagePullPolicy: IfNotPresent
          env: *env
          resources: *resources
          securityContext: *security
          volumeMounts: *mounts
          args:
            - bash
            - -ec
            - |
              [ ! -e "$TSM_DATA/joined" ] || exit 0
              password=$(sed "s/[\\\\']/\\\\&/g" /run/tsmkit/admin-password)
              : "${password:?admin-password is empty}"
              ensure_admin() {
                  users=$(tsm-query -f csv 'SHOW USERS') || return
                  grep -q ',true$' <<<"$users" || tsm-query -q - \
                      <<<"CREATE USER admin WITH PASSWORD '$password' WITH ALL PRIVILEGES"
              }
              influxd --bind none &
              server=$!
              trap 'kill $server; wait; exit 143' TERM
              until tsm-cluster wait --voters 3 --timeout 10s && ensure_admin; do
                  kill -0 $server
                  sleep 1
              done
              kill $server
              wait $server
              touch "$TSM_DATA/joined"
      volumes:
        - name: secret
          secret: {secretName: tsmkit, defaultMode: 0440}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
