/// What every store can be asked, whatever it keeps.
package protocol CoordinationStore: Sendable {
  /// Succeeds if enough servers accept writes for the store to grant a lock or a permit.
  ///
  /// Changes no data. The error names each failing server and, if it responded, what to change.
  func check(deadline: Duration) async throws(StoreError)

  /// Returns the problems of every server, such as settings that lose data. Changes no data.
  func findings(deadline: Duration) async -> [StoreFinding]

  /// Asks every server whether it is well, in the order in which they were named. Empty for a store
  /// without servers.
  func members(deadline: Duration) async -> [StoreMember]

  /// Owns the store's connections and background work; returns on cancellation or graceful
  /// shutdown.
  func run() async throws
}

extension CoordinationStore {
  package func findings(deadline: Duration) async -> [StoreFinding] { [] }
  package func members(deadline: Duration) async -> [StoreMember] { [] }
}
