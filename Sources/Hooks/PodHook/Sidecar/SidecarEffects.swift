/// The side effects of the lock or permit sidecar on its process and Pod. Tests replace them.
package struct SidecarEffects: Sendable {
  /// Called when startup is complete and only renewals remain.
  var didStart: @Sendable () -> Void = {}
  /// Exits the process immediately, without a graceful shutdown.
  var exit: @Sendable (Int32) -> Void = { _ in }
  /// Sets the message that `kubectl describe pod` shows if the container terminates.
  var setTerminationMessage: @Sendable (String) -> Void = { _ in }
  /// `nil` unless the fence is `supervisor`.
  var supervisors: (any SupervisorLink)?
  /// `nil` unless the sidecar is a native sidecar and has no supervisors.
  var marker: (any StartMarker)?
}

/// A record in the Pod that the application was allowed to start.
///
/// A restarted sidecar can read it even while the store is unavailable.
protocol StartMarker: Sendable {
  /// When the previous sidecar gave up the lock or would have, on its `MonotonicTime`; `nil` if no
  /// application was allowed to start.
  func read() -> Duration?
  /// Failures are ignored. A lock store keeps the same record, and a restarted permit sidecar then
  /// waits for a permit as if the application were not running.
  func write(giveUpAt: Duration)
  func erase()
}
