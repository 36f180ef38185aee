/// How long http-kvs waits. The steps of a request have no timeouts of their own.
package enum Timeouts {
  /// A request is cancelled after this long without progress.
  package static let request = Duration.seconds(15)
  /// A bucket or a disk that has not answered for this long is down. It is shorter than ``request``,
  /// so that a client's retry fails at once.
  static let outage = Duration.seconds(12)
  /// The same for a cache's disk, which a request can do without.
  static let cacheOutage = Duration.seconds(2)
  /// How long a request waits for what it removes from the bucket after its work.
  static let cleanup = Duration.milliseconds(1500)
}
