/// Reconstructs which Pod held which permit when, from the Redis append-only file.
struct PermitHistory: Sendable {
  /// One permit from acquisition to its end. Times are the server's Unix time in seconds.
  struct PermitSpan: Sendable {
    /// The Pod that it was bound to, if it ever was.
    var podUID: String?
    let from: Double
    /// The last accepted heartbeat; initially the acquisition time.
    var lastHeartbeat: Double
    /// `nil` while in flight. For a released permit, the next timestamp that the server logged.
    var until: Double?
    var isReclaimed = false
  }

  enum PodState: Sendable {
    case holds
    /// Its permit was reclaimed after missed heartbeats.
    case reclaimed
    /// It has no permit, and none was reclaimed from it.
    case none
  }

  private let queueKey: String
  private let flightKey: String
  private let holderKey: String
  private let reclaimedKey: String

  private(set) var spans: [String: PermitSpan] = [:]
  private var inFlight: Set<String> = []
  private var free = 0
  /// Permits that have ended, but whose end time is not known yet.
  private var leaving: [String] = []
  private var isInTransaction = false
  /// The peak numbers of permits in flight, and in flight or free, after any atomic step.
  private(set) var peakInFlight = 0
  private(set) var peak = 0

  /// - Parameter key: `<namespace>/<key>`.
  init(of key: String, prefix: String, in commands: [[String]]) {
    queueKey = "\(prefix)queue/\(key)"
    flightKey = "\(prefix)heartbeat/\(key)"
    holderKey = "\(prefix)holder/\(key)"
    reclaimedKey = "\(prefix)reclaimed/\(key)"
    for command in commands {
      apply(command)
      if !isInTransaction {
        peakInFlight = max(peakInFlight, inFlight.count)
        peak = max(peak, inFlight.count + free)
      }
    }
  }

  /// The Pods that have a permit at the end.
  var holders: [String?] { inFlight.map { spans[$0]?.podUID } }

  /// The permits that were reclaimed after missed heartbeats.
  var reclaimed: [PermitSpan] { spans.values.filter(\.isReclaimed) }

  /// The permits reclaimed less than `threshold` seconds after their last heartbeat. This must be
  /// empty unless the server lost data.
  func reclaimedAlive(threshold: Double) -> [PermitSpan] {
    // Written times are rounded to microseconds.
    reclaimed.filter { ($0.until ?? 0) - $0.lastHeartbeat < threshold - 0.001 }
  }

  private mutating func apply(_ command: [String]) {
    let name = command.first?.uppercased() ?? ""
    if name == "MULTI" { isInTransaction = true }
    if name == "EXEC" { isInTransaction = false }
    guard command.count > 1 else { return }
    let values = command.dropFirst(2)
    switch (name, command[1]) {
    case ("RPUSH", queueKey): free += values.count
    case ("LPOP", queueKey): free -= 1
    case ("LTRIM", queueKey): free = min(free, (Int(command[3]) ?? 0) + 1)
    case ("DEL", queueKey), ("UNLINK", queueKey): free = 0
    case ("ZADD", flightKey): recordHeartbeat(command[3], at: Double(command[2]) ?? 0)
    case ("ZREM", flightKey):
      for token in values where inFlight.remove(token) != nil { leaving.append(token) }
    case ("ZADD", reclaimedKey): recordReclaims(Array(values))
    case ("HSET", holderKey):
      for place in stride(from: 2, to: command.count - 1, by: 2) {
        let uid = command[place + 1].prefix { $0 != " " }
        if uid != "-" { spans[command[place]]?.podUID = String(uid) }
      }
    default: break
    }
  }

  private mutating func recordHeartbeat(_ token: String, at time: Double) {
    tick(time)
    if inFlight.insert(token).inserted {
      spans[token] = PermitSpan(from: time, lastHeartbeat: time)
    } else {
      spans[token]?.lastHeartbeat = time
    }
  }

  /// Takes score and token pairs. A score is the negated reclaim time, or when the slot was
  /// reissued.
  private mutating func recordReclaims(_ graves: [String]) {
    var time = 0.0
    for place in stride(from: 0, to: graves.count - 1, by: 2) {
      let (score, token) = (Double(graves[place]) ?? 0, graves[place + 1])
      time = abs(score)
      guard score < 0, let index = leaving.firstIndex(of: token) else { continue }
      leaving.remove(at: index)
      spans[token]?.until = time
      spans[token]?.isReclaimed = true
    }
    tick(time)
  }

  /// Advances to a logged timestamp, which ends the permits that were released before it.
  private mutating func tick(_ time: Double) {
    for token in leaving { spans[token]?.until = time }
    leaving = []
  }

  /// A Pod's state at an instant. Times from different clocks are equal within `tolerance`.
  func podState(of podUID: String, at time: Double, tolerance: Double = 0.02) -> PodState {
    let own = spans.values.filter { $0.podUID == podUID && $0.from <= time + tolerance }
    if own.contains(where: { $0.until.map { $0 >= time - tolerance } ?? true }) { return .holds }
    // A permit that is released without a heartbeat is one whose grant never reached the sidecar.
    let known = own.filter { $0.isReclaimed || $0.lastHeartbeat > $0.from }
    let last = known.max { $0.from < $1.from }
    return last?.isReclaimed == true ? .reclaimed : .none
  }
}
