import Coordination
import JSON
import NIOHTTP1

/// An operation of the store API, through which sidecars use the webhook's Lease stores. Each is a
/// POST to `/v1/<raw value>`, and corresponds to a method of `LockStore` or `SemaphoreStore`.
///
/// Sidecars outlive upgrades of the webhook, so fields may be added but never changed.
enum StoreOperation: String, CaseIterable, Sendable {
  case acquire = "locks/acquire"
  case extend = "locks/extend"
  case releaseLock = "locks/release"
  case inspect = "locks/inspect"
  case writeStartRecord = "locks/write-start-record"
  case deleteStartRecord = "locks/delete-start-record"
  case leaveLockQueue = "locks/leave"
  case watchLockQueue = "locks/watch"
  case reconcile = "permits/reconcile"
  case pop = "permits/pop"
  case heartbeat = "permits/heartbeat"
  case releasePermit = "permits/release"
  case counts = "permits/counts"
  case permit = "permits/get"
  case ownPermits = "permits/list"
  case joinPermitQueue = "permits/join"
  case leavePermitQueue = "permits/leave"
  case watchPermitQueue = "permits/watch"

  private static let prefix = "/v1/"

  init?(path: String) {
    guard path.hasPrefix(Self.prefix) else { return nil }
    self.init(rawValue: String(path.dropFirst(Self.prefix.count)))
  }

  var path: String { Self.prefix + rawValue }
}

/// An error response of the store API.
struct StoreAPIError: Error, Sendable {
  /// The raw value is the `outcome` metric label.
  enum Kind: String, Sendable {
    case invalid, unauthenticated, forbidden, unavailable
  }

  let kind: Kind
  let message: String

  init(_ kind: Kind, _ message: String) {
    self.kind = kind
    self.message = message
  }

  /// Keeps only the reasons, because the client wraps them in a `StoreError` of its own.
  init(_ error: StoreError) {
    let reasons = error.failures.map { "\($0.address): \($0.reason)" }
    self.init(.unavailable, reasons.isEmpty ? "\(error)" : reasons.joined(separator: "; "))
  }

  var status: HTTPResponseStatus {
    switch kind {
    case .invalid: .badRequest
    case .unauthenticated: .unauthorized
    case .forbidden: .forbidden
    case .unavailable: .serviceUnavailable
    }
  }
}

/// The body of a store API request: a JSON object with the fields that the operation needs.
/// Durations are in milliseconds. Unknown fields are ignored.
struct StoreRequest: Sendable, Equatable {
  /// Enough for a key in which every byte is escaped.
  static let maximumBytes = 32 << 10
  static let maximumTimeout = Duration.seconds(10)
  /// The longest TTL of a lock that is not bound to a Pod, such as the one around a semaphore. No
  /// sidecar would recognize it as its own if the response were lost.
  static let maximumUnboundTTL = Duration.seconds(5)
  /// How long the response to a watch lasts.
  static let watchDuration = Duration.seconds(30)

  /// More than the longest expiration plus the longest grace period.
  private static let maximumTTLMilliseconds = 70_000_000_000
  /// Leaves room for the stores' arithmetic.
  private static let maximumCounter = 1 << 62
  private static let maximumHolderBytes = 1280

  var key: NamespacedKey
  var token: Token?
  var holder: Holder?
  var podUID: String?
  var ttl: Duration?
  var waiter: Waiter?
  var hasStartRecord = false
  var length: Int?
  var ahead: Int?
  /// How long the store may take.
  var timeout = StoreRetrier.attemptTimeout

  var encoded: [UInt8] {
    var json: JSONValue = ["key": .string(key.description), "timeout": StoreWire.json(timeout)]
    json["token"] = token.map { .string($0.text) }
    json["holder"] = holder.map { .string($0.text) }
    json["podUID"] = podUID.map(JSONValue.string)
    json["ttl"] = ttl.map { StoreWire.json($0) }
    json["waiter"] = waiter.map { .string($0.id) }
    json["arrival"] = waiter?.arrival.map { StoreWire.number($0) }
    json["hasStartRecord"] = hasStartRecord ? .bool(true) : nil
    json["length"] = length.map { StoreWire.number($0) }
    json["ahead"] = ahead.map { StoreWire.number($0) }
    return json.encoded
  }
}

extension StoreRequest {
  /// Parses an untrusted body, and checks the bounds of every field.
  init(parsing body: [UInt8]) throws(StoreAPIError) {
    let limits = JSONDocument.Limits(bytes: Self.maximumBytes, depth: 8, values: 256)
    guard let json = try? JSONValue(parsing: body, limits: limits),
      let key = json["key"]?.string.flatMap({ NamespacedKey(parsing: $0) }),
      key.key.utf8.count <= PodAnnotations.maximumKeyBytes, !key.key.utf8.contains(0)
    else {
      throw StoreAPIError(.invalid, "the body must be a JSON object with a key <namespace>/<key>")
    }
    self.init(key: key)
    let fields = Fields(json: json)
    token = try fields.identifier("token").map { Token($0) }
    podUID = try fields.identifier("podUID")
    holder = try fields.read("holder", "a holder of at most \(Self.maximumHolderBytes) bytes") {
      let holder = $0.string.flatMap { Holder(parsing: $0) }
      return holder.flatMap { $0.text.utf8.count <= Self.maximumHolderBytes ? $0 : nil }
    }
    ttl = try fields.integer("ttl", 1...Self.maximumTTLMilliseconds).map { .milliseconds($0) }
    let arrival = try fields.integer("arrival", 0...Self.maximumCounter).map { UInt64($0) }
    waiter = try fields.identifier("waiter").map { Waiter(id: $0, arrival: arrival) }
    hasStartRecord = try fields.read("hasStartRecord", "true or false") { $0.bool } ?? false
    length = try fields.integer("length", 1...LeaseStoreConfiguration.maximumPermits)
    ahead = try fields.integer("ahead", 0...1_000_000)
    if let milliseconds = try fields.integer("timeout", 0...Int.max) {
      timeout = min(.milliseconds(milliseconds), Self.maximumTimeout)
    }
  }

  private struct Fields {
    let json: JSONValue

    /// Returns nil if the field is absent.
    func read<Value>(
      _ name: String, _ allowed: @autoclosure () -> String, parse: (JSONValue) -> Value?
    ) throws(StoreAPIError) -> Value? {
      guard let field = json[name] else { return nil }
      if let value = parse(field) { return value }
      throw StoreAPIError(.invalid, "\(name) must be \(allowed())")
    }

    func integer(_ name: String, _ range: ClosedRange<Int>) throws(StoreAPIError) -> Int? {
      try read(name, "a whole number from \(range.lowerBound) to \(range.upperBound)") {
        $0.integer.flatMap { range.contains($0) ? $0 : nil }
      }
    }

    func identifier(_ name: String) throws(StoreAPIError) -> String? {
      try read(name, "1 to 64 letters, digits or hyphens") {
        guard let text = $0.string, (1...64).contains(text.utf8.count),
          text.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "-") })
        else { return nil }
        return text
      }
    }
  }
}
