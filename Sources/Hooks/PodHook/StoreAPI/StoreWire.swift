import Coordination
import JSON

/// The JSON form of the stores' results in store API responses. It leaves out what sidecars do not
/// use. Durations are in milliseconds. Decoders return nil for a missing or malformed value.
enum StoreWire {
  static func number(_ value: some BinaryInteger) -> JSONValue { .number(String(value)) }

  /// Decodes a number that is not negative, and small enough to add to another.
  static func count(_ json: JSONValue?) -> Int? {
    json?.integer.flatMap { (0...1 << 62).contains($0) ? $0 : nil }
  }

  static func json(_ duration: Duration) -> JSONValue { number(max(duration.inMilliseconds, 0)) }

  static func duration(_ json: JSONValue?) -> Duration? { count(json).map { .milliseconds($0) } }

  // MARK: - Locks

  /// `validUntil` is not sent, because it is on the webhook's clock.
  static func json(_ lease: LockGrant) -> JSONValue {
    ["token": .string(lease.token.text), "fencingToken": number(lease.fencingToken)]
  }

  static func lease(_ json: JSONValue?, validUntil: Duration) -> LockGrant? {
    guard let token = json?["token"]?.string, let fencingToken = count(json?["fencingToken"])
    else { return nil }
    return LockGrant(
      token: Token(token), fencingToken: UInt64(fencingToken), validUntil: validUntil)
  }

  static func json(_ owner: LockOwnership) -> JSONValue {
    var object: JSONValue = [
      "record": .string(owner.record.text), "isWaiting": .bool(owner.isWaiting),
    ]
    object["timeLeft"] = owner.timeLeft.map { json($0) }
    object["position"] = owner.position.map { json($0) }
    return object
  }

  static func ownership(_ json: JSONValue?) -> LockOwnership? {
    guard let json, let record = json["record"]?.string else { return nil }
    return LockOwnership(
      record: LockRecord(parsing: record), timeLeft: duration(json["timeLeft"]),
      isWaiting: json["isWaiting"]?.bool == true, position: position(json["position"]))
  }

  static func json(_ snapshot: LockSnapshot) -> JSONValue {
    [
      "owner": snapshot.owner.map { json($0) } ?? .null,
      "fencingToken": number(snapshot.fencingToken),
      "hasStartRecord": .bool(snapshot.hasStartRecord),
    ]
  }

  static func snapshot(_ json: JSONValue) -> LockSnapshot? {
    guard let fencingToken = count(json["fencingToken"]),
      let hasStartRecord = json["hasStartRecord"]?.bool
    else { return nil }
    return LockSnapshot(
      owner: ownership(json["owner"]), fencingToken: UInt64(fencingToken),
      hasStartRecord: hasStartRecord)
  }

  static func json(_ position: QueuePosition) -> JSONValue {
    ["ahead": number(position.ahead), "arrival": number(position.arrival)]
  }

  static func position(_ json: JSONValue?) -> QueuePosition? {
    guard let ahead = count(json?["ahead"]), let arrival = count(json?["arrival"])
    else { return nil }
    return QueuePosition(ahead: ahead, arrival: UInt64(arrival))
  }

  // MARK: - Semaphores

  static func json(_ permit: Permit) -> JSONValue {
    [
      "record": .string(LockRecord(token: permit.token, holder: permit.holder).text),
      "heartbeatAge": json(permit.heartbeatAge),
    ]
  }

  static func permit(_ json: JSONValue?) -> Permit? {
    guard let text = json?["record"]?.string, let age = duration(json?["heartbeatAge"])
    else { return nil }
    let record = LockRecord(parsing: text)
    return Permit(token: record.token, holder: record.holder, heartbeatAge: age)
  }

  static func json(_ counts: SemaphoreCounts) -> JSONValue {
    [
      "length": counts.length.map { number($0) } ?? .null, "free": number(counts.free),
      "inFlight": number(counts.inFlight), "stale": number(counts.stale),
      "waiting": number(counts.waiting),
    ]
  }

  static func counts(_ json: JSONValue?) -> SemaphoreCounts? {
    guard let json, let free = count(json["free"]), let inFlight = count(json["inFlight"]),
      let stale = count(json["stale"]), let waiting = count(json["waiting"]), stale <= inFlight
    else { return nil }
    return SemaphoreCounts(
      length: count(json["length"]), free: free, inFlight: inFlight, stale: stale,
      waiting: waiting, oldest: nil, reclaimed: 0, lost: 0, overLength: .zero)
  }
}
