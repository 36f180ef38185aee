/// The semaphore parameters that the webhook passes to the sidecar that holds a Pod's permit.
struct PermitSettings: Sendable, Hashable {
  /// The number of permits according to this Pod's annotation. It applies only if the store has none.
  var length: Int
  /// The TTL of the lock that protects the queue of free permits, in case its holder crashes.
  var lockTTL: Duration
  /// The time between renewals, before jitter.
  var heartbeatInterval: Duration
}
