# What TestKubernetes finds in its cluster.
apiVersion: v1
kind: List
items:
  - {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
  - {apiVersion: v1, kind: Namespace, metadata: {name: concord}}
  - {apiVersion: v1, kind: Namespace, metadata: {name: strict, labels: {pod-security.kubernetes.io/enforce: restricted}}}
  - {apiVersion: v1, kind: ServiceAccount, metadata: {namespace: default, name: default}}
  - {apiVersion: v1, kind: ServiceAccount, metadata: {namespace: shop, name: web}}
  - {apiVersion: v1, kind: ServiceAccount, metadata: {namespace: shop, name: deleted}}
  - {apiVersion: v1, kind: ServiceAccount, metadata: {namespace: shop, name: reviewer}}
  - apiVersion: v1
    kind: ServiceAccount
    metadata: {namespace: shop, name: renamed, annotations: {consul.hashicorp.com/service-name: billing}}
  # The rights that an auth method needs.
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRole
    metadata: {name: reviewer}
    rules:
      - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
      - {apiGroups: [""], resources: [serviceaccounts], verbs: [get]}
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRoleBinding
    metadata: {name: reviewer}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: reviewer}
    subjects: [{kind: ServiceAccount, namespace: shop, name: reviewer}]
  # The right that provider=k8s needs.
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: Role
    metadata: {namespace: default, name: join}
    rules: [{apiGroups: [""], resources: [pods], verbs: [list]}]
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: RoleBinding
    metadata: {namespace: default, name: join}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: join}
    subjects: [{kind: ServiceAccount, namespace: default, name: default}]
