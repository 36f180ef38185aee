/// Counts the replies (votes) of Redlock's independent Redis servers to one lock request, and
/// reports as soon as the outcome is decided.
struct QuorumTally {
  /// The outcome of a vote.
  enum Decision {
    /// A quorum holds the lock for this client.
    case ours
    /// A quorum holds the lock for one other client.
    case others(LockOwnership)
    /// A quorum of the servers is there, but not one that has this client as its last holder.
    case outdated
    /// All servers have responded or failed, and no client has a quorum.
    case split
    /// Too many servers failed for the rest to form a quorum.
    case unavailable
  }

  /// The number of servers. A `node` is the index of one.
  let members: Int
  let quorum: Int
  private(set) var responses = 0
  /// The servers that hold the lock for this client, with their fencing counters.
  private(set) var ours: [(node: Int, counter: UInt64)] = []
  private(set) var free: [Int] = []
  private(set) var others: [(node: Int, owner: LockOwnership)] = []
  private(set) var outdated: [Int] = []
  /// The servers that failed, and whether each may still have run the request.
  private(set) var failures: [(node: Int, reason: String, mayHaveRun: Bool)] = []

  init(members: Int) {
    self.members = members
    quorum = members / 2 + 1
  }

  mutating func add(_ vote: RedlockNode.Vote, from node: Int) {
    responses += 1
    switch vote {
    case .ours(let counter): ours.append((node, counter))
    case .free: free.append(node)
    case .others(let owner): others.append((node, owner))
    case .outdated: outdated.append(node)
    }
  }

  mutating func add(failure reason: String, mayHaveRun: Bool = true, from node: Int) {
    responses += 1
    failures.append((node, reason, mayHaveRun))
  }

  /// Nil while another response could change the outcome.
  var decision: Decision? {
    if ours.count >= quorum { return .ours }
    if let owner = majorityOwner { return .others(owner) }
    if members - outdated.count < quorum { return .outdated }
    if members - failures.count < quorum { return .unavailable }
    guard responses == members else { return nil }
    // A server that is down could confirm the last holder, but a new Pod need not wait for it.
    return members - failures.count - outdated.count < quorum ? .outdated : .split
  }

  /// Whether this client cannot have a quorum, even with all servers that have not responded.
  var isCertainlyNotOurs: Bool { members - free.count - others.count < quorum }

  /// Whether it is certain that this client has a quorum, or that it has none.
  var decidesOwnership: Bool { ours.count >= quorum || isCertainlyNotOurs || majorityOwner != nil }

  /// Whether no other client can have a quorum, even with all servers that have failed. One that only
  /// those servers know needs no check, as long as a quorum has responded.
  var hasCertainlyNoOwner: Bool {
    Dictionary(grouping: others, by: \.owner.record.token).values.allSatisfy {
      $0.count + failures.count < quorum
    }
  }

  /// The caller's position in the wait queue: the worst one that any server reported.
  var position: QueuePosition? {
    let positions = others.compactMap(\.owner.position)
    guard let ahead = positions.map(\.ahead).max(), let arrival = positions.map(\.arrival).max()
    else {
      return nil
    }
    return QueuePosition(ahead: ahead, arrival: arrival)
  }

  /// The other client that has a quorum, with the longest TTL that its servers reported.
  var majorityOwner: LockOwnership? {
    for (_, owner) in others {
      let same = others.filter { $0.owner.record.token == owner.record.token }
      if same.count >= quorum {
        return same.map(\.owner).max { ($0.timeLeft ?? .zero) < ($1.timeLeft ?? .zero) }
      }
    }
    return nil
  }
}
