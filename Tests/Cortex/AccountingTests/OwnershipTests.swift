import Redis
import TestSupport
import Testing

@testable import Accounting

@Suite(.sharedServers) struct OwnershipTests {
  private func store(_ kind: StoreKind, named name: String) -> any OwnershipStore {
    let clients: [StoreKind: RedisClient?] = [
      .redis6: SharedServers.redis6, .redis7: SharedServers.redis7, .redis8: SharedServers.redis8,
    ]
    guard case let client?? = clients[kind] else { return MemoryOwnershipStore(capacity: 10) }
    return RedisOwnershipStore(client: client, prefix: "{\(name)}:", capacity: 10)
  }

  @Test(arguments: StoreKind.allCases)
  func eachOwnerOfANameHasItsOwnValue(kind: StoreKind) async throws {
    let store = store(kind, named: "values")
    try await store.add(["a", "b"], as: .init(owner: "ada", kind: "k", value: "old"))
    try await store.add(["b", "c"], as: .init(owner: "bob", kind: "k", value: "1"))
    try await store.add(["a"], as: .init(owner: "ada", kind: "k", value: "new"))
    try await store.add(["b"], as: .init(owner: "ada", kind: "k", value: "", replaces: true))
    #expect(
      try await store.find(["a", "b", "c", "d"], for: "ada")
        == [.own(value: "old"), .own(value: ""), .foreign, .unknown])
    #expect(try await store.find(["b"], for: "bob") == [.own(value: "1")])
  }

  @Test(arguments: StoreKind.allCases)
  func aFloodDisplacesOnlyItsOwnOldestNames(kind: StoreKind) async throws {
    let store = store(kind, named: "flood")
    try await store.add(["a1", "a2"], as: .init(owner: "ada", kind: "responses", value: "v"))
    try await store.add(["file"], as: .init(owner: "eve", kind: "files", value: "v"))
    let flood = (0..<50).map { "e\($0)" }
    for name in flood {
      try await store.add([name, name], as: .init(owner: "eve", kind: "responses", value: "v"))
    }
    #expect(try await store.find(["a1", "a2"], for: "ada").compactMap(\.value).count == 2)
    #expect(try await store.find(["file"], for: "eve") == [.own(value: "v")])
    #expect(
      try await store.find(flood, for: "eve")
        == Array(repeating: .unknown, count: 43) + Array(repeating: .own(value: "v"), count: 7))
  }
}
