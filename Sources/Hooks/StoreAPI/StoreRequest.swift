import Coordination
import PodContract

/// The body of a store API request, with the fields that its operation needs.
struct StoreRequest: StoreMessage, Equatable {
  /// Enough for a key in which every byte is escaped.
  static let maximumBytes = 32 << 10
  static let maximumValues = 256
  /// How long the response to a watch lasts.
  static let watchDuration = Duration.seconds(300)
  /// The longest silence in the response to a watch. A line feed is a wakeup, and a space is not.
  static let keepaliveInterval = Duration.seconds(4)
  /// How long the server keeps an unused connection. That covers the time between two writes of a
  /// holder with the default outage tolerance, so that its release needs no handshake.
  static let idleTimeout = Duration.seconds(300)

  /// With less, a client could make a healthy store look unavailable to everyone.
  static let minimumTimeout = Duration.seconds(1)
  /// The longest lifetime of a permit. Each Pod has a lower limit for its lock.
  private static let maximumTTL: Int64 = 86_400_000
  /// Leaves room for the stores' arithmetic.
  private static let maximumArrival: UInt64 = 1 << 62
  private static let maximumHolderBytes = 1280

  var key: NamespacedKey
  var token: Token?
  var holder: Holder?
  var podUID: String?
  var ttl: Int64?
  var waiter: Waiter?
  var length: Int?
  var ahead: Int?
  var notice: Notice.Kind?
  var firstGrantID: String?
  var renewalID: String?
  var bootID: String?
  var toleranceSeconds: Int?
  var timeout: Int64?

  /// How long the store may take.
  var timeLimit: Duration {
    guard let timeout else { return HedgedRequest.hedgeTimeout }
    return min(max(.milliseconds(timeout), Self.minimumTimeout), HedgedRequest.timeout)
  }
}

extension StoreRequest {
  /// Decodes an untrusted body, and checks the bounds of every field.
  init(validating body: [UInt8]) throws(StoreAPIError) {
    do {
      try self.init(decoding: body)
    } catch {
      throw StoreAPIError(.invalid, "the body is not a valid request: \(error)")
    }
    guard key.key.utf8.count <= NamespacedKey.maximumKeyBytes, !key.key.utf8.contains(0) else {
      throw StoreAPIError(
        .invalid, "key must have at most \(NamespacedKey.maximumKeyBytes) bytes and no NUL")
    }
    try Self.check("token", identifier: token?.text)
    try Self.check("podUID", identifier: podUID)
    try Self.check("firstGrantID", identifier: firstGrantID)
    try Self.check("renewalID", identifier: renewalID)
    try Self.check("bootID", identifier: bootID)
    try Self.check("toleranceSeconds", toleranceSeconds, in: LockTerms.toleranceRange)
    try Self.check("waiter.id", identifier: waiter?.id)
    try Self.check("waiter.arrival", waiter?.arrival, in: 0...Self.maximumArrival)
    try Self.check("the size of holder", holder?.text.utf8.count, in: 1...Self.maximumHolderBytes)
    try Self.check("ttl", ttl, in: 1...Self.maximumTTL)
    try Self.check("length", length, in: 1...LeaseStoreConfiguration.maximumPermits)
    try Self.check("ahead", ahead, in: 0...1_000_000)
    try Self.check("timeout", timeout, in: 0...Int64.max)
  }

  private static func check<Number: BinaryInteger>(
    _ name: String, _ number: Number?, in range: ClosedRange<Number>
  ) throws(StoreAPIError) {
    guard let number, !range.contains(number) else { return }
    throw StoreAPIError(.invalid, "\(name) must be from \(range.lowerBound) to \(range.upperBound)")
  }

  private static func check(_ name: String, identifier: String?) throws(StoreAPIError) {
    guard let identifier else { return }
    guard (1...64).contains(identifier.utf8.count),
      identifier.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") })
    else { throw StoreAPIError(.invalid, "\(name) must be 1 to 64 letters, digits or hyphens") }
  }
}
