import Coordination
import JSON
import Kubernetes
import TestSupport
import Testing

@testable import PodHook

@Suite struct StoreEndpointTests {
  private static let pod = PodIdentity(namespace: "demo", uid: "uid-0")
  private static let holder = Holder(pod: "app-0", podUID: "uid-0", since: 1)
  /// Has every field, so that it is valid for every operation.
  private static let request = StoreRequest(
    key: NamespacedKey(namespace: "demo", key: "k/é"), token: Token("t"), holder: holder,
    podUID: "uid-0", ttl: .seconds(60), waiter: Waiter(id: "w", arrival: 7), hasStartRecord: true,
    length: 2, ahead: 0)

  private let endpoint = StoreEndpoint(
    store: .semaphores(MemorySemaphoreStore(), locks: MemoryLockStore(), history: PermitHistory()))

  private func refusal(
    _ operation: StoreOperation, _ body: [UInt8]
  ) async throws -> StoreAPIError.Kind? {
    do {
      _ = try await endpoint.respond(
        to: operation, StoreRequest(parsing: body), from: Self.pod, deadline: .zero)
      return nil
    } catch let error as StoreAPIError {
      return error.kind
    }
  }

  private func body(_ changes: [String: JSONValue?]) throws -> [UInt8] {
    var json = try JSONValue(parsing: Self.request.encoded)
    for (name, value) in changes { json[name] = value }
    return json.encoded
  }

  @Test func ignoresUnknownFields() throws {
    #expect(try StoreRequest(parsing: body(["later": ["a": [1]]])) == Self.request)
  }

  @Test(arguments: StoreOperation.allCases)
  func aPodUsesOnlyItsNamespaceAndUID(operation: StoreOperation) async throws {
    #expect(try await refusal(operation, Self.request.encoded) == nil)
    let other = Holder(pod: "app-0", podUID: "uid-1", since: 1)
    let forgeries: [[String: JSONValue?]] = [
      ["key": "other/k"], ["key": "_reaper/k"], ["key": "demo2/k"], ["podUID": "uid-1"],
      ["holder": .string(other.text)],
    ]
    for changes in forgeries {
      #expect(try await refusal(operation, body(changes)) == .forbidden, "\(changes)")
    }
  }

  @Test func onlyAShortLockMayBeUnbound() async throws {
    let unbound = JSONValue.string(Holder(pod: "", since: 1).text)
    for operation in [StoreOperation.acquire, .extend, .pop, .heartbeat, .joinPermitQueue] {
      #expect(try await refusal(operation, body(["holder": unbound])) == .invalid)
    }
    #expect(try await refusal(.acquire, body(["holder": unbound, "ttl": 5000])) == nil)
  }

  @Test func refusesValuesOutOfBounds() async throws {
    let long = String(repeating: "x", count: 5000)
    let fields: [(String, JSONValue?)] = [
      ("key", nil), ("key", "demo"), ("key", .string("demo/" + long)), ("key", "demo/\0"),
      ("ttl", nil), ("ttl", 0), ("ttl", 70_000_000_001), ("length", 201), ("ahead", -1),
      ("arrival", .number("18446744073709551615")), ("token", "a b"), ("waiter", .string(long)),
      ("holder", .string(Holder(pod: long, podUID: "uid-0", since: 1).text)), ("timeout", "1"),
    ]
    for (name, value) in fields {
      #expect(try await refusal(.acquire, body([name: value])) == .invalid, "\(name)")
    }
    let nested = [UInt8](repeating: UInt8(ascii: "["), count: 30_000)
    #expect(try await refusal(.acquire, nested) == .invalid)
  }

  /// Extreme and corrupted requests reach the same stores, and get a result or a refusal.
  @Test func survivesRandomRequests() async throws {
    var random = SeededRandom(seed: 1)
    let numbers = [0, 1, -1, 200, 1_000_000, 70_000_000_000, 1 << 62, Int.max, Int.min]
    let values: [JSONValue?] =
      numbers.map { .number(String($0)) } + [nil, .null, "", "w2", .number("1e400"), [], true]
    let names = ["token", "holder", "ttl", "waiter", "arrival", "length", "ahead", "timeout"]
    var accepted = 0
    for _ in 0..<Soak.size(3000, soaking: 300_000) {
      var changes: [String: JSONValue?] = [:]
      for name in names.shuffled(using: &random).prefix(2) {
        changes.updateValue(values[Int.random(in: values.indices, using: &random)], forKey: name)
      }
      var bytes = try body(changes)
      if Int.random(in: 0..<4, using: &random) == 0 {
        bytes[Int.random(in: bytes.indices, using: &random)] = random.bytes(1)[0]
      }
      let operation = try #require(StoreOperation.allCases.randomElement(using: &random))
      if try await refusal(operation, bytes) == nil { accepted += 1 }
      // Sidecars decode responses with the same care.
      guard let json = try? JSONValue(parsing: bytes) else { continue }
      _ = (StoreWire.position(json), StoreWire.counts(json), StoreWire.duration(json["ttl"]))
    }
    #expect(accepted > 100)
  }
}
