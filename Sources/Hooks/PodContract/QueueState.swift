/// The values of the label ``HookIdentity/queueLabel``.
package enum QueueState: String, Sendable {
  /// The hook keeps the Job suspended, or the Pod behind a scheduling gate.
  case waiting
  /// Its turn has come. Its Pods still need the lock or a permit, like any others.
  case admitted
  /// The Job's application has run, so the hook may never suspend it again.
  case started
}
