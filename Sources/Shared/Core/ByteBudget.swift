import Synchronization

/// Limits the bytes that concurrent requests buffer in total. It fails instead of waiting.
///
/// ```swift
/// let reservation = budget.makeReservation()
/// for try await chunk in body {
///   guard reservation.add(chunk.readableBytes) else { throw Overloaded() }
/// }
/// ```
package final class ByteBudget: Sendable {
  /// One request's part of a budget. Its bytes are released when it is deallocated.
  ///
  /// Only one task at a time may change a reservation.
  package final class Reservation: Sendable {
    package let budget: ByteBudget
    private let owner: String?
    private let size = Atomic(0)

    fileprivate init(budget: ByteBudget, owner: String?) {
      self.budget = budget
      self.owner = owner
    }

    deinit { resize(to: 0) }

    /// Returns whether ``add(_:)`` would succeed now, without reserving anything.
    package func canAdd(_ bytes: Int) -> Bool {
      budget.usage.withLock { budget.fits(bytes, for: owner, in: $0) }
    }

    /// Reserves more bytes. Returns false, and changes nothing, if they exceed a limit.
    package func add(_ bytes: Int) -> Bool {
      guard budget.adjust(by: bytes, for: owner) else { return false }
      size.add(bytes, ordering: .relaxed)
      return true
    }

    /// Sets the total. Returns false, and changes nothing, if it exceeds a limit.
    @discardableResult
    package func resize(to bytes: Int) -> Bool { add(bytes - size.load(ordering: .relaxed)) }
  }

  private struct Usage {
    var total = 0
    var byOwner: [String: Int] = [:]
  }

  /// The limit on all reservations together, in bytes.
  package let limit: Int
  private let limitPerOwner: Int
  private let usage = Mutex(Usage())

  /// Creates a budget. `limitPerOwner` keeps one user from taking all of it. Both are in bytes.
  package init(limit: Int, limitPerOwner: Int = .max) {
    self.limit = limit
    self.limitPerOwner = limitPerOwner
  }

  /// The bytes that are reserved now.
  package var used: Int { usage.withLock { $0.total } }

  /// Returns an empty reservation. Reservations with the same `owner` share the limit per owner.
  package func makeReservation(owner: String? = nil) -> Reservation {
    Reservation(budget: self, owner: owner)
  }

  private func fits(_ bytes: Int, for owner: String?, in usage: Usage) -> Bool {
    guard bytes <= limit - usage.total else { return false }
    return owner.map { bytes <= limitPerOwner - usage.byOwner[$0, default: 0] } ?? true
  }

  private func adjust(by bytes: Int, for owner: String?) -> Bool {
    guard bytes != 0 else { return true }
    return usage.withLock { usage in
      guard fits(bytes, for: owner, in: usage) else { return false }
      usage.total += bytes
      if let owner {
        let held = usage.byOwner[owner, default: 0] + bytes
        usage.byOwner[owner] = held > 0 ? held : nil
      }
      return true
    }
  }
}
