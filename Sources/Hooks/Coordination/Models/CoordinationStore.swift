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

  /// Reads one key of many.
  ///
  /// Whoever may write the values of some keys can write there what no script understands. That must
  /// not hide the keys of others.
  ///
  /// - Returns: a failure if the store is well but for this key.
  /// - Throws: if the store as a whole does not answer.
  package func reading<Value: Sendable>(
    deadline: Duration, _ body: () async throws(StoreError) -> Value
  ) async throws(StoreError) -> Result<Value, StoreError> {
    do throws(StoreError) {
      return .success(try await body())
    } catch {
      if error.kind == .cancelled { throw error }
      try await check(deadline: deadline)
      return .failure(error)
    }
  }
}

/// How one server of a store is, for people.
package struct StoreMember: Sendable, Hashable {
  package let name: String
  /// Nil: it answers.
  package let fault: String?

  package init(name: String, fault: String?) {
    self.name = name
    self.fault = fault
  }
}
