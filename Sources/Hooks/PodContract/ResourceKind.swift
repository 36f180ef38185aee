/// What a hook's Pods hold. The name appears in messages, Kubernetes Events and metric names.
package enum ResourceKind: String, Sendable {
  case lock
  case permit
}
