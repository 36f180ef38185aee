import Core
import Synchronization
import TestSupport
import Testing

@testable import CloudCredentials

@Suite("AWS: credential cache")
struct CredentialCacheTests {
  /// Returns numbered credentials, or fails on demand.
  private final class Source: AWSCredentialSource {
    let name = "test"
    let clock: ManualTime
    private let state = Mutex((count: 0, fails: false))

    init(_ clock: ManualTime) { self.clock = clock }

    var count: Int { state.withLock { $0.count } }
    func fail(_ fails: Bool) { state.withLock { $0.fails = fails } }

    func fetch() async throws(CredentialError) -> AWSCredentials? {
      let (count, fails) = state.withLock { state in
        state.count += 1
        return (state.count, state.fails)
      }
      await Task.yield()
      if fails { throw CredentialError("not now") }
      return AWSCredentials(
        accessKeyID: "\(count)", secretAccessKey: "s", expires: Int64(clock.unixSeconds) + 3600)
    }
  }

  private func id(_ cache: CredentialCache<AWSCredentials>) async throws -> String {
    try await cache.current().accessKeyID
  }

  @Test("Concurrent callers share one fetch, and credentials are refreshed before expiry")
  func refresh() async throws {
    let clock = ManualTime()
    let source = Source(clock)
    let cache = CredentialCache(source, clock: clock)
    let ids = try await withThrowingTaskGroup(of: String.self) { group in
      for _ in 0..<50 { group.addTask { try await id(cache) } }
      return try await group.reduce(into: Set<String>()) { $0.insert($1) }
    }
    #expect(ids == ["1"])
    clock.advance(by: .seconds(3600 - CredentialCache<AWSCredentials>.refreshAhead - 1))
    #expect(try await id(cache) == "1")
    #expect(source.count == 1)
    clock.advance(by: .seconds(2))
    // The old credentials are used until the refresh completes.
    while try await id(cache) == "1" { await Task.yield() }
    #expect(try await id(cache) == "2")
    #expect(source.count == 2)
  }

  @Test("Valid credentials remain in use while the refresh fails")
  func failures() async throws {
    let clock = ManualTime()
    let source = Source(clock)
    let cache = CredentialCache(source, clock: clock)
    #expect(try await id(cache) == "1")
    source.fail(true)
    clock.advance(by: .seconds(3600 - CredentialCache<AWSCredentials>.refreshAhead + 1))
    #expect(try await id(cache) == "1")
    while source.count < 2 { await Task.yield() }
    #expect(try await id(cache) == "1")
    clock.advance(by: .seconds(CredentialCache<AWSCredentials>.refreshAhead))
    await #expect(throws: CredentialError.self) { _ = try await cache.current() }
    source.fail(false)
    clock.advance(by: .seconds(60))
    #expect(Int(try await id(cache)) ?? 0 >= 3)
  }

  @Test("Rejected credentials are fetched again")
  func discarded() async throws {
    let clock = ManualTime()
    let source = Source(clock)
    let cache = CredentialCache(source, clock: clock)
    let first = try await cache.current()
    clock.advance(by: .seconds(10))
    cache.discard(first, reason: CredentialError("refused"))
    let second = try await cache.current()
    #expect(second.accessKeyID == "2")
    cache.discard(first, reason: CredentialError("refused"))
    #expect(try await id(cache) == "2")
  }

  @Test("The immediate fetch after a rejection is rate-limited")
  func refused() async throws {
    let clock = ManualTime()
    let source = Source(clock)
    let cache = CredentialCache(source, clock: clock)
    for number in 1...2 {
      let credentials = try await cache.current()
      #expect(credentials.accessKeyID == "\(number)")
      cache.discard(credentials, reason: CredentialError("InvalidAccessKeyId"))
    }
    do {
      _ = try await cache.current()
      Issue.record("fetched again")
    } catch {
      #expect(error.description.contains("InvalidAccessKeyId"))
    }
    #expect(source.count == 2)
    clock.advance(by: .seconds(10))
    #expect(try await id(cache) == "3")
  }
}
