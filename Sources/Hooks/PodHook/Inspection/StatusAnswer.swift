package import Coordination

/// What a store says of many keys.
package struct StatusAnswer<Report: Sendable>: Sendable {
  package var reports: [Report] = []
  /// Of keys that are there and cannot be read.
  package var faults: [StoreError] = []

  package init(_ reports: [Report] = []) { self.reports = reports }

  /// What there is to say of the wanted keys.
  ///
  /// - Parameter keys: asks for all that there are.
  static func read(
    _ wanted: WantedKeys, of store: any CoordinationStore, deadline: Duration,
    keys: () async throws(StoreError) -> [NamespacedKey],
    report: @escaping @Sendable (NamespacedKey) async throws(StoreError) -> Report
  ) async throws -> StatusAnswer {
    if case .one(let key) = wanted { return StatusAnswer([try await report(key)]) }
    return try await gather(
      try await keys().filter(wanted.contains)[...], from: store, deadline: deadline, report)
  }

  /// Questions at one time: a webhook's admissions use the same connections.
  private static var width: Int { 8 }

  /// Reports in the order of the elements. One that cannot be read is a fault of its own; the first
  /// error of the store ends it.
  static func gather<Element: Sendable>(
    _ elements: ArraySlice<Element>, from store: any CoordinationStore, deadline: Duration,
    _ report: @escaping @Sendable (Element) async throws(StoreError) -> Report
  ) async throws -> StatusAnswer {
    try await withThrowingTaskGroup(of: (Int, Result<Report, StoreError>).self) { group in
      var results = [Result<Report, StoreError>?](repeating: nil, count: elements.count)
      for (place, element) in elements.enumerated() {
        if place >= width, let (done, result) = try await group.next() { results[done] = result }
        group.addTask {
          let result = try await store.reading(deadline: deadline) { () throws(StoreError) in
            try await report(element)
          }
          return (place, result)
        }
      }
      for try await (done, result) in group { results[done] = result }
      return results.reduce(into: StatusAnswer()) { answer, result in
        if let result { answer.add(result) }
      }
    }
  }

  private mutating func add(_ result: Result<Report, StoreError>) {
    switch result {
    case .success(let report): reports.append(report)
    case .failure(let fault): faults.append(fault)
    }
  }
}
