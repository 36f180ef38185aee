import Glibc

/// What a Pod's sidecar tells the supervisors in the same Pod: that applications may run, and until
/// when.
package struct LocalGrant: Sendable, Hashable {
  /// When a running application is stopped unless the grant is renewed. Both are instants of
  /// ``LocalGrant/now``.
  package struct Deadlines: Sendable, Hashable {
    /// When the application receives its stop signal. No application starts after this.
    package var stop: Duration
    /// When the application is killed.
    package var kill: Duration

    package init(stop: Duration, kill: Duration) {
      self.stop = stop
      self.kill = kill
    }
  }

  /// Identifies one uninterrupted period of holding. An application that started in another term
  /// must be killed.
  package var term: UInt64
  /// The lock's fencing token. `nil` for a semaphore permit.
  package var fencingToken: UInt64?
  /// `nil` for a semaphore permit, which is valid until it is revoked.
  package var deadlines: Deadlines?

  package init(term: UInt64, fencingToken: UInt64? = nil, deadlines: Deadlines? = nil) {
    self.term = term
    self.fencingToken = fencingToken
    self.deadlines = deadlines
  }

  /// The time since boot, including suspend (`CLOCK_BOOTTIME`). All containers of a Pod share it.
  package static var now: Duration {
    var time = timespec()
    clock_gettime(CLOCK_BOOTTIME, &time)
    return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
  }

  /// Whether an application may start, or keep running undisturbed, at `instant`.
  package func isValid(at instant: Duration) -> Bool {
    deadlines.map { instant < $0.stop } ?? true
  }

  // MARK: - File format

  private static let version = Array("v1".utf8)
  private static let absent = UInt8(ascii: "-")
  private static let separator = UInt8(ascii: " ")
  private static let terminator = UInt8(ascii: "\n")

  /// One line: `v1 TERM FENCING-TOKEN STOP KILL`, with instants in milliseconds and `-` for `nil`.
  package var encoded: [UInt8] {
    let instants = [deadlines?.stop, deadlines?.kill].map { $0.map(Self.milliseconds) }
    let fields = ([term, fencingToken] + instants).map { number in
      number.map { Array(String($0).utf8) } ?? [Self.absent]
    }
    return Array(([Self.version] + fields).joined(separator: [Self.separator])) + [Self.terminator]
  }

  /// Parses ``encoded``. Returns `nil` for anything else, including a truncated line.
  package init?(parsing bytes: [UInt8]) {
    guard bytes.last == Self.terminator else { return nil }
    let fields = bytes.dropLast().split(separator: Self.separator, omittingEmptySubsequences: false)
    guard fields.count == 5, fields[0].elementsEqual(Self.version) else { return nil }
    var numbers: [UInt64?] = []
    for field in fields.dropFirst() {
      let number = UInt64(String(decoding: field, as: UTF8.self))
      guard number != nil || field == [Self.absent] else { return nil }
      numbers.append(number)
    }
    guard let term = numbers[0] else { return nil }
    self.init(term: term, fencingToken: numbers[1])
    if numbers[2] == nil, numbers[3] == nil { return }
    guard let stop = numbers[2], let kill = numbers[3], stop <= kill else { return nil }
    deadlines = Deadlines(stop: .milliseconds(stop), kill: .milliseconds(kill))
  }

  /// Rounds down, so that a deadline never moves later.
  private static func milliseconds(_ instant: Duration) -> UInt64 {
    let (seconds, attoseconds) = instant.components
    return UInt64(clamping: seconds * 1000 + attoseconds / 1_000_000_000_000_000)
  }
}
