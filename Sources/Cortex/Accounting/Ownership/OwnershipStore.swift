/// Keeps which users own a name, such as the ID of a file at a provider.
///
/// Its size is limited. When it is full, the user who has the most names of one kind loses the
/// oldest of them, so that one user's flood displaces only their own.
protocol OwnershipStore: Sendable {
  /// Adds an owner to each name. It can be repeated.
  func add(_ names: [String], as claim: Ownership.Claim) async throws

  /// Returns one result for each name.
  func find(_ names: [String], for owner: String) async throws -> [Ownership]
}

/// What a name is to one user.
enum Ownership: Sendable, Equatable {
  case unknown
  /// Only others own it.
  case foreign
  case own(value: String)

  /// What is stored for an owner of a name.
  struct Claim: Sendable, Hashable {
    let owner: String
    /// Each kind of an owner's names is evicted separately.
    let kind: String
    let value: String
    /// Whether it replaces a value that the owner already has for a name.
    var replaces = false
  }

  /// The limit on all names. They take about 45 MB in Redis.
  static let capacity = 200_000

  var value: String? { if case .own(let value) = self { value } else { nil } }
}
