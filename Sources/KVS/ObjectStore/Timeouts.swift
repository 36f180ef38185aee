/// How long http-kvs waits.
package enum Timeouts {
  /// A request is cancelled after it has waited this long for the store without progress.
  package static let request = Duration.seconds(15)
  /// A bucket or a disk that has not answered for this long is down. It is shorter than ``request``,
  /// so that a client's retry fails at once.
  static let outage = Duration.seconds(12)
  /// A cache's disk is down after this long, because a request can do without it.
  static let cacheOutage = Duration.seconds(2)
  /// How long a request waits for what it removes from the bucket after its work.
  static let cleanup = Duration.milliseconds(1500)
}
