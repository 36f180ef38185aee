package import Coordination
package import PodContract
package import PodInjection

/// What the controller needs to know of a hook: where its keys are, and which terms they can have.
package struct KeySource: Sendable {
  let store: any KeyStore
  /// Keeps the leader's lock.
  let locks: any LockStore
  let notices: any NoticeBoard
  private let readRules: @Sendable () -> PodAnnotations.Rules
  private let readLimits: @Sendable () -> KeyLimits?

  /// - Parameters:
  ///   - annotationRules: Returns what admission accepts now.
  ///   - limits: Returns an administrator's limits, or nil until they have been read.
  package init(
    store: any KeyStore, locks: any LockStore, notices: any NoticeBoard,
    annotationRules: @escaping @Sendable () -> PodAnnotations.Rules,
    limits: @escaping @Sendable () -> KeyLimits?
  ) {
    self.store = store
    self.locks = locks
    self.notices = notices
    readRules = annotationRules
    readLimits = limits
  }

  var annotationRules: PodAnnotations.Rules { readRules() }
  /// Nil until they have been read.
  var limits: KeyLimits? { readLimits() }
}
