import PodContract

/// The Redis keys of the queue in which Pods wait for one lock or semaphore.
///
/// Two sorted sets hold the waiters' IDs: `arrivals` by arrival time and `renewals` by last
/// renewal, both in microseconds of the server's clock. The hash `waitingPods` maps each ID to a
/// description of its Pod (``Holder/text``). An entry that is not renewed for ``Waiter/lifetime``
/// is removed by the next script that prunes.
struct RedisWaitQueueKeys: Sendable {
  let arrivals: String
  let renewals: String
  let waitingPods: String
  let wakeupPrefix: String

  /// - Parameter prefix: Ends in a name with a leading underscore. No Kubernetes namespace starts
  ///   with one, so these keys never collide with a lock.
  init(prefix: String, key: NamespacedKey) {
    let start = "\(prefix)/\(key.namespace)/"
    arrivals = "\(start)arrivals/\(key.key)"
    renewals = "\(start)seen/\(key.key)"
    waitingPods = "\(start)names/\(key.key)"
    wakeupPrefix = "\(start)wake/\(key.key)/"
  }

  /// The keys in the order in which the scripts expect them.
  var all: [String] { [arrivals, renewals, waitingPods] }

  /// The list on which a waiter blocks until it may be its turn.
  func wakeupList(of waiter: Waiter) -> String { wakeupPrefix + waiter.id }
}
