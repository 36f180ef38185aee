import JSON

/// The length (number of permits) and counters of a semaphore, stored as JSON in etcd.
///
/// Every transaction that changes the total number of permits also updates the record, with a
/// compare-and-swap. Moving a permit between free and in flight (held by a Pod) does not, and
/// neither does a lease that expires. `total` is therefore never too low, and any missing permits
/// were reclaimed from holders whose lease expired.
struct EtcdSemaphoreRecord: Sendable, Hashable {
  /// The most recently requested length.
  var length: Int
  /// The number of free and in-flight permits.
  var total: Int
  /// The most permits that the last step may have trimmed. They do not count as reclaimed.
  var trimmed = 0
  var reclaimed = 0
  /// The number of reclaimed permits whose holder turned out to be alive.
  var lost = 0
  /// How long more than `length` Pods may have run because of those.
  var overLengthMilliseconds = 0

  /// The number of permits to add or trim in one step: 1,000, or fewer if their keys would exceed
  /// etcd's request limit of 1.5 MiB.
  static func step(keyLength: Int) -> Int { min(1000, (1 << 20) / (keyLength + 64)) }

  /// One step in bringing the number of permits to the requested length.
  struct Change: Sendable, Hashable {
    let record: EtcdSemaphoreRecord
    /// The number of free permits to add.
    let filled: Int
    /// The number of free permits to delete.
    let trimmed: Int
  }

  /// Returns the next step towards `length` permits, or nil if there is nothing to do.
  ///
  /// - Parameters:
  ///   - current: The current record, if there is one.
  ///   - step: The maximum number of permits to add or trim.
  static func change(
    of current: EtcdSemaphoreRecord?, free: Int, inFlight: Int, length: Int, step: Int = 1000
  ) -> Change? {
    let total = free + inFlight
    let filled = min(max(0, length - total), step)
    let trimmed = min(max(0, total - length), free, step)
    var next = current ?? EtcdSemaphoreRecord(length: length, total: total)
    next.reclaimed += max(0, next.total - total - next.trimmed)
    next.length = length
    next.total = total + filled
    next.trimmed = trimmed
    if next == current, filled == 0, trimmed == 0 { return nil }
    return Change(record: next, filled: filled, trimmed: trimmed)
  }
}

extension EtcdSemaphoreRecord {
  /// Decodes a record. Returns nil if the value is not one.
  init?(_ value: [UInt8]) {
    guard let text = String(validating: value, as: UTF8.self),
      let json = try? JSONValue(parsing: text), json["length"]?.integer != nil
    else { return nil }
    // Clamp, so that values written by other clients cannot cause an overflow.
    func clampedInteger(_ name: String) -> Int { min(max(0, json[name]?.integer ?? 0), 1 << 40) }
    self.init(
      length: clampedInteger("length"), total: clampedInteger("total"),
      trimmed: clampedInteger("trimmed"),
      reclaimed: clampedInteger("reclaimed"), lost: clampedInteger("lost"),
      overLengthMilliseconds: clampedInteger("overLengthMilliseconds"))
  }

  var value: [UInt8] {
    var writer = JSONWriter(reserving: 128)
    writer.object { object in
      object.field("length", length)
      object.field("total", total)
      object.field("trimmed", trimmed)
      object.field("reclaimed", reclaimed)
      object.field("lost", lost)
      object.field("overLengthMilliseconds", overLengthMilliseconds)
    }
    return writer.bytes
  }
}
