import LLMProtocols
import Synchronization

/// How many bytes of bodies the process holds for all its clients together.
///
/// A body that is JSON is there from its first byte until the provider has begun to answer, since
/// another provider may have to get it: as it came, and as it goes on, which is about twice as much
/// memory as is counted here. Bodies that go on as they come are not counted, nor what the server has
/// read ahead of a connection: both have bounds of their own for each connection
/// (`HTTPServerLimits.bufferedBytes`, `HTTPUpstreamConfiguration.bufferBytes`).
final class BodyRoom: Sendable {
  private struct Counts {
    var total = 0
    var users: [String: Int] = [:]
  }

  /// In bytes.
  let limit: Int
  private let share: Int
  private let counts = Mutex(Counts())

  /// - Parameter largest: the longest body that there may be.
  init(limit: Int, largest: Int = 0) {
    self.limit = limit
    share = max(limit / 2, largest)
  }

  /// Held now.
  var held: Int { counts.withLock { $0.total } }

  /// One user gets half of it at the most, so that there is room for others.
  private func hasRoom(_ counts: Counts, for count: Int, of user: String?) -> Bool {
    guard counts.total + count <= limit else { return false }
    return user.map { counts.users[$0, default: 0] + count <= share } ?? true
  }

  fileprivate func hasRoom(for count: Int, of user: String?) -> Bool {
    counts.withLock { hasRoom($0, for: count, of: user) }
  }

  fileprivate func add(_ count: Int, of user: String?) -> Bool {
    counts.withLock { counts in
      guard hasRoom(counts, for: count, of: user) else { return false }
      counts.total += count
      if let user { counts.users[user, default: 0] += count }
      return true
    }
  }

  fileprivate func remove(_ count: Int, of user: String?) {
    guard count > 0 else { return }
    counts.withLock { counts in
      counts.total -= count
      guard let user else { return }
      let left = counts.users[user, default: count] - count
      counts.users[user] = left > 0 ? left : nil
    }
  }
}

/// What one request takes of a ``BodyRoom``, until the last who knows it forgets it.
final class HeldBody: Sendable {
  private let room: BodyRoom
  private let user: String?
  private let count = Atomic(0)

  /// - Parameter user: nil: nobody knows whose it is.
  init(in room: BodyRoom, of user: String? = nil) {
    self.room = room
    self.user = user
  }

  deinit { room.remove(count.load(ordering: .relaxed), of: user) }

  /// Whether so many bytes more would find room now: asked before they are sent.
  func hasRoom(for count: Int) -> Bool { room.hasRoom(for: count, of: user) }

  /// Takes room for bytes that have come. False: there is none.
  func add(_ bytes: Int) -> Bool {
    guard room.add(bytes, of: user) else { return false }
    count.add(bytes, ordering: .relaxed)
    return true
  }
}

extension APIError {
  /// The bodies of others fill the room.
  static let noRoom = Self(
    status: 503,
    ErrorObject(
      "The server holds as many requests as it can (--max-body-bytes-in-flight): try again.",
      type: "server_error", code: "server_overloaded"))
}
