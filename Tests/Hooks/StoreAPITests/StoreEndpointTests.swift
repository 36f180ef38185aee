import Coordination
import Core
import JSON
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import StoreAPI

@Suite struct StoreEndpointTests {
  private static let pod = AdmittedPod(
    ObjectReference(namespace: "demo", name: "app-0", uid: "uid-0"), key: request.key)
  private static let holder = Holder(pod: "app-0", podUID: "uid-0", since: 1)
  /// Has every field, so that it is valid for every operation.
  private static let request = StoreRequest(
    key: NamespacedKey(namespace: "demo", key: "k/é"), token: Token("t"), holder: holder,
    podUID: "uid-0", ttl: 60_000, waiter: Waiter(id: "w", arrival: 7), length: 2, ahead: 0,
    notice: .refused)

  private let locks = StoreEndpoint.locks(MemoryLockStore())
  private let permits = StoreEndpoint.permits(MemorySemaphoreStore())

  private func refusal(
    _ operation: StoreOperation, _ body: [UInt8], atOtherHook: Bool = false
  ) async throws -> StoreAPIError.Kind? {
    let endpoint = operation.rawValue.hasPrefix("locks/") != atOtherHook ? locks : permits
    do {
      _ = try await endpoint.respond(
        to: operation, StoreRequest(validating: body), from: Self.pod, deadline: .zero)
      return nil
    } catch let error as StoreAPIError {
      return error.kind
    }
  }

  private func body(_ changes: [String: JSONValue?]) throws -> [UInt8] {
    var json = try JSONValue(parsing: Self.request.encoded())
    for (name, value) in changes { json[name] = value }
    return json.encoded
  }

  @Test func ignoresUnknownFields() throws {
    #expect(try StoreRequest(validating: body(["later": ["a": [1]]])) == Self.request)
  }

  @Test(arguments: StoreOperation.allCases)
  func aPodUsesOnlyItsKeyAndUID(operation: StoreOperation) async throws {
    // This replica is no witness.
    let isServed = operation != .bind && operation != .promise
    #expect(try await refusal(operation, Self.request.encoded()) == (isServed ? nil : .invalid))
    let forgeries: [[String: JSONValue?]] = [
      ["key": "other/k/é"], ["key": "demo/other"], ["key": "_reaper/k"], ["key": "demo2/k"],
      ["podUID": "uid-1"],
      ["holder": ["pod": "app-0", "podUID": "uid-1", "since": 1]],
    ]
    for changes in forgeries {
      #expect(try await refusal(operation, body(changes)) == .forbidden, "\(changes)")
    }
  }

  /// A Pod's author can write any key into its sidecar's arguments.
  @Test(arguments: StoreOperation.allCases)
  func aKeyOfAnotherNamespaceMustBeShared(operation: StoreOperation) async throws {
    let key = Self.request.key
    let guest = AdmittedPod(
      ObjectReference(namespace: "lab", name: "app-0", uid: "uid-0"), key: key)
    func isForbidden(at endpoint: StoreEndpoint) async -> Bool {
      do {
        _ = try await endpoint.respond(to: operation, Self.request, from: guest, deadline: .zero)
        return false
      } catch {
        return (error as? StoreAPIError)?.kind == .forbidden
      }
    }
    let store = MemorySemaphoreStore()
    func sharing(with namespace: String) -> StoreEndpoint {
      let alias = NamespacedKey(namespace: namespace, key: key.key)
      return .permits(store) { KeyLimits(lengths: [key: 1], aliases: [alias: key]) }
    }
    #expect(await isForbidden(at: locks))
    #expect(await isForbidden(at: permits))
    #expect(await isForbidden(at: sharing(with: "other")))
    #expect(await !isForbidden(at: sharing(with: "lab")))
    for step in [StoreOperation.reconcile, .acquirePermit] {
      _ = try await sharing(with: "lab").respond(
        to: step, Self.request, from: guest, deadline: .zero)
    }
    let acquires = [.reconcile, .acquirePermit, .joinPermitQueue].contains(operation)
    #expect(await isForbidden(at: .permits(store)) == acquires)
  }

  @Test func aPodChoosesNeitherAnAdministratorsLengthNorItsNamespace() async throws {
    let key = Self.request.key
    let store = MemorySemaphoreStore()
    let endpoint = StoreEndpoint.permits(store) { KeyLimits(lengths: [key: 1]) }
    var request = Self.request
    request.holder?.setNamespace("lab", for: key)
    for operation in [StoreOperation.reconcile, .acquirePermit, .acquirePermit] {
      _ = try await endpoint.respond(to: operation, request, from: Self.pod, deadline: .zero)
    }
    #expect(try await store.permits(key, deadline: .zero).map(\.holder) == [Self.holder])
  }

  @Test(
    arguments: [StoreOperation.acquire, .renewLock],
    [(60, 60_606), (Int.min, 1010), (Int.max, 3_636_363), (nil, 3_636_363)] as [(Int?, Int64)])
  func aLockLastsNoLongerThanItsPodsExpiration(
    operation: StoreOperation, limit: (expiration: Int?, ttl: Int64)
  ) async throws {
    let pod = AdmittedPod(Self.pod.reference, key: Self.pod.key, expiration: limit.expiration)
    func send(ttl: Int64) async throws {
      var request = Self.request
      request.ttl = ttl
      _ = try await locks.respond(to: operation, request, from: pod, deadline: .zero)
    }
    try await send(ttl: limit.ttl)
    let error = await #expect(throws: StoreAPIError.self) { try await send(ttl: limit.ttl + 1) }
    #expect(error?.message == "this Pod's ttl can be at most \(limit.ttl) ms")
  }

  @Test(arguments: [(0, 1000), (2700, 2700), (Int64.max, 30_000)] as [(Int64, Int)])
  func theStoreGetsOneToThirtySeconds(timeout: Int64, milliseconds: Int) {
    let request = StoreRequest(key: Self.request.key, timeout: timeout)
    #expect(request.timeLimit == .milliseconds(milliseconds))
  }

  @Test func aPodCannotNameTheTokensThatMayRenew() throws {
    let holder: JSONValue = [
      "pod": "app-0", "podUID": "uid-0", "since": 1, "credentialIDs": ["mine"],
    ]
    #expect(try StoreRequest(validating: body(["holder": holder])).holder?.credentialIDs == [])
  }

  @Test(arguments: StoreOperation.allCases)
  func aHookServesOnlyItsOwnOperations(operation: StoreOperation) async throws {
    let refusal = try await refusal(operation, Self.request.encoded(), atOtherHook: true)
    // Both hooks have notices.
    #expect(refusal == (operation == .readNotice ? nil : .invalid))
  }

  @Test(arguments: [
    StoreOperation.acquire, .renewLock, .acquirePermit, .renewPermit, .joinPermitQueue,
  ])
  func aHolderMustBeBound(operation: StoreOperation) async throws {
    #expect(try await refusal(operation, body(["holder": ["pod": "", "since": 1]])) == .invalid)
  }

  @Test func refusesValuesOutOfBounds() async throws {
    let long = String(repeating: "x", count: 5000)
    let fields: [(String, JSONValue?)] = [
      ("key", nil), ("key", "demo"), ("key", .string("demo/" + long)), ("key", "demo/\0"),
      ("ttl", nil), ("ttl", 0), ("ttl", 70_000_000_001), ("length", 201), ("ahead", -1),
      ("waiter", ["id": "w", "arrival": .number("\(Int.max)")]),
      ("ttl", .number("15000.0")),
      ("token", "a b"),
      ("waiter", ["id": .string(long)]), ("timeout", "1"), ("timeout", -1),
      ("holder", ["pod": .string(long), "podUID": "uid-0", "since": 1]),
      ("later", [[[[[[[[[1]]]]]]]]]), ("later", .string(String(repeating: "x", count: 32 << 10))),
      ("later", .array(Array(repeating: 1, count: 256))),
    ]
    for (name, value) in fields {
      #expect(try await refusal(.acquire, body([name: value])) == .invalid, "\(name)")
    }
    let hidden = #"{"key":"demo/k","ttl":15000.0,"ttl":0}"#
    #expect(try await refusal(.acquire, Array(hidden.utf8)) == .invalid)
    let nested = [UInt8](repeating: UInt8(ascii: "["), count: 30_000)
    #expect(try await refusal(.acquire, nested) == .invalid)
  }

  /// Extreme and corrupted requests reach the same stores, and get a result or a refusal.
  @Test func survivesRandomRequests() async throws {
    var random = SeededRandom(seed: 1)
    let numbers = [0, 1, -1, 200, 1_000_000, 70_000_000_000, 1 << 62, Int.max, Int.min]
    let scalars: [JSONValue] =
      numbers.map { .number(String($0)) } + [.null, "", "w2", .number("1e400"), [], true]
    // Each object is both a waiter and a holder.
    let objects: [JSONValue] = scalars.map {
      ["id": "w", "arrival": $0, "pod": "app-0", "podUID": "uid-0", "since": $0]
    }
    let names = ["token", "holder", "ttl", "waiter", "length", "ahead", "timeout"]
    var accepted = 0
    for _ in 0..<Soak.size(3000, soaking: 300_000) {
      var changes: [String: JSONValue?] = [:]
      for name in names.shuffled(using: &random).prefix(2) {
        let isObject = name == "holder" || name == "waiter"
        let values: [JSONValue?] =
          [nil, objects[0]] + (isObject ? objects + [.null, ""] : scalars)
        changes.updateValue(values[Int.random(in: values.indices, using: &random)], forKey: name)
      }
      var bytes = try body(changes)
      if Int.random(in: 0..<4, using: &random) == 0 {
        bytes[Int.random(in: bytes.indices, using: &random)] = random.bytes(1)[0]
      }
      let operation = try #require(StoreOperation.allCases.randomElement(using: &random))
      if try await refusal(operation, bytes) == nil { accepted += 1 }
    }
    #expect(accepted > 100)
  }

  @Test func responsesWithExtremeNumbersAreRejectedOrSafe() throws {
    for text in ["-1", "4294967295", "\(Int.max)", "\(Int.min)", "1e400", "0.5"] {
      let number = JSONValue.number(text)
      let bodies: [JSONValue] = [
        ["counts": ["free": number, "inFlight": 1, "stale": number, "waiting": number]],
        ["position": ["ahead": number, "arrival": number]],
        ["permits": [["token": "t", "heartbeatAge": number]]],
      ]
      for response in bodies.compactMap({ try? StoreResponse(decoding: $0.encoded) }) {
        if let counts = response.counts?.value {
          #expect(counts.stale <= counts.inFlight && counts.free + counts.waiting >= 0)
        }
        #expect((response.position?.value.ahead ?? 0) + 1 > 0)
        #expect(response.permits?.first?.value.renewalAge ?? .zero >= .zero)
      }
    }
  }
}
