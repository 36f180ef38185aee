import TestSupport
import Testing

@testable import Accounting

@Suite struct MemoryTokenBudgetStoreTests {
  private let limit = TokenLimit(tokens: 100, interval: .seconds(60))

  private func store(
    users: Int = 100_000, holds: Int = 10_000, time: ManualTime
  ) -> MemoryTokenBudgetStore {
    var configuration = MemoryTokenBudgetStore.Configuration()
    configuration.maximumUsers = users
    configuration.maximumHolds = holds
    return MemoryTokenBudgetStore(configuration: configuration, time: time)
  }

  @Test func evictsIdleUsers() async throws {
    let time = ManualTime(.seconds(1_000_000))
    let store = store(time: time)
    let limit = TokenLimit(tokens: 100, interval: .seconds(3600))
    func sweep() async throws {
      _ = try await store.admit("other", limit: limit, estimate: 1000, holdFor: .seconds(1))
    }
    for number in 0..<1000 {
      let admission = try await store.admit(
        "user-\(number)", limit: limit, estimate: 10, holdFor: .seconds(600))
      try await store.settle(try #require(admission.reservation), used: number % 2)
    }
    #expect(store.userCount == 1000)
    time.advance(by: .seconds(10))
    try await sweep()
    #expect(store.userCount == 500)
    time.advance(by: limit.interval + limit.granularity)
    try await sweep()
    #expect(store.userCount == 0)
  }

  @Test func rejectsNewUsersAtTheLimit() async throws {
    let time = ManualTime(.seconds(1_000_000))
    let store = store(users: 10, time: time)
    for number in 0..<10 {
      _ = try await store.admit(
        "user-\(number)", limit: limit, estimate: 10, holdFor: .seconds(30))
    }
    let error = await #expect(throws: BudgetError.self) {
      try await store.admit("more", limit: limit, estimate: 1, holdFor: .seconds(30))
    }
    #expect(error?.message.contains("users is reached") == true)
    #expect(error?.mayHaveRun == false)
    // Existing users are unaffected.
    let known = try await store.admit("user-3", limit: limit, estimate: 1, holdFor: .seconds(30))
    #expect(known.reservation != nil)
    time.advance(by: .seconds(30))
    let late = try await store.admit("more", limit: limit, estimate: 1, holdFor: .seconds(30))
    #expect(late.reservation != nil)
    #expect(store.userCount == 1)
  }

  @Test func memoryPerUserIsBounded() throws {
    let limit = TokenLimit(tokens: 1_000_000_000, interval: .seconds(60))
    var window = TokenWindow(limit)
    var now: Int64 = 0
    for _ in 0..<20_000 {
      now += 7
      let wanted = TokenReservation("ann", limit: limit, estimate: 5)
      let admission = window.admit(wanted, holdFor: .seconds(1), maximumHolds: 10, now: now)
      window.settle(try #require(admission.reservation), used: 3, now: now)
    }
    #expect(window.buckets.count <= TokenLimit.bucketCount + 1)
    #expect(window.held == 0)
  }

  @Test func concurrentRequestsDoNotExceedTheLimit() async throws {
    let store = MemoryTokenBudgetStore()
    let limit = TokenLimit(tokens: 1000, interval: .seconds(3600))
    let admitted = try await withThrowingTaskGroup(of: Bool.self) { group in
      for _ in 0..<64 {
        group.addTask {
          try await store.admit("ann", limit: limit, estimate: 100, holdFor: .seconds(600))
            .reservation != nil
        }
      }
      return try await group.reduce(0) { $0 + ($1 ? 1 : 0) }
    }
    #expect(admitted == 10)
  }
}
