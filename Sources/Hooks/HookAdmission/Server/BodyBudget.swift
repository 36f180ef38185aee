import Core

/// Limits the memory for the bodies of admission requests. Parsing needs about four times a body's
/// size.
///
/// A body counts toward its address while it arrives, and then toward its namespace. In neither
/// phase can the large requests of some namespaces keep out an ordinary request of another.
struct BodyBudget: Sendable {
  /// The most bytes of one body, address or namespace. etcd limits a Pod to a few MiB.
  static let bodyLimit = 8 << 20
  /// The bytes of each body that do not count while it arrives, and each namespace's part of the
  /// reserve.
  static let ordinaryBytes = 128 << 10

  private let shared = ByteBudget(limit: 3 * bodyLimit, limitPerOwner: bodyLimit)
  private let reserve = ByteBudget(limit: bodyLimit, limitPerOwner: ordinaryBytes)

  /// Returns an empty reservation for a body that is about to arrive.
  func reservation(forAddress address: String) -> ByteBudget.Reservation {
    shared.makeReservation(owner: address)
  }

  /// Reserves the bytes of a complete body, or returns `nil` if there is no room.
  func reserve(_ bytes: Int, forNamespace namespace: String) -> ByteBudget.Reservation? {
    for budget in [shared, reserve] {
      let reservation = budget.makeReservation(owner: namespace)
      if reservation.add(bytes) { return reservation }
    }
    return nil
  }
}
