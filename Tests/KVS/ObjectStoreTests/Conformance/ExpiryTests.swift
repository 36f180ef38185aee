import ObjectStore
import TestSupport
import Testing

@Suite("Object stores: expiry")
struct ExpiryTests {
  @Test("A value is missing from its expiry time on", arguments: conformanceKinds)
  func expiring(_ kind: StoreKind) async throws {
    let clock = ManualTime()
    try await withObjectStore(kind, clock: clock) { store in
      let info = try await store.putAndVerify("key", "value", expires: clock.objectTime + 10)
      #expect(info.expires == clock.objectTime + 10)
      try await store.put("stays", "value")
      clock.advance(by: .seconds(9))
      #expect(try await store.get("key").value?.info == info)
      clock.advance(by: .seconds(1))
      #expect(try await store.get("key") == .missing)
      #expect(try await store.head(try ObjectKey("key"), ReadRequest()) == .missing)
      let any = ReadRequest(conditions: ReadConditions(ifMatch: .any))
      #expect(try await store.get("key", any) == .conditionFailed)
      #expect(try await store.text("stays") == "value")
    }
  }

  @Test(
    "Expired keys, and prefixes with only expired keys, are not listed",
    arguments: conformanceKinds)
  func listing(_ kind: StoreKind) async throws {
    let clock = ManualTime()
    try await withObjectStore(kind, clock: clock) { store in
      for key in ["a", "b/1", "b/2", "c/1", "c/2", "e"] {
        try await store.put(key, "value", expires: clock.objectTime + 1)
      }
      for key in ["c/3", "d"] { try await store.put(key, "value", expires: clock.objectTime + 2) }
      clock.advance(by: .seconds(1))
      #expect(try await store.names(ListRequest(limit: 1)) == ["c/3", "d"])
      #expect(try await store.names(ListRequest(delimiter: "/")) == ["c/", "d"])
      #expect(try await store.list(ListRequest(limit: 2)).next == nil)
      let keys = try await store.collectKeys(below: "c/", into: KeyCollector(maximumCount: 1))
      #expect(keys.names == ["c/3"])
    }
  }

  @Test("A value that has expired counts as missing for conditions", arguments: conformanceKinds)
  func conditions(_ kind: StoreKind) async throws {
    let clock = ManualTime()
    try await withObjectStore(kind, clock: clock) { store in
      let old = try await store.put("key", "old", expires: clock.objectTime + 1)
      let same = WriteCondition.matches(.oneOf([old.etag]))
      clock.advance(by: .seconds(1))
      for condition in [WriteCondition.matches(.any), same] {
        #expect(
          try await failure { try await store.put("key", "new", if: condition) }
            == .conditionFailed)
        #expect(
          try await failure { try await store.remove("key", if: condition) }
            == .conditionFailed)
      }
      try await store.put("key", "new", if: .isMissing)
      #expect(try await store.text("key") == "new")
      clock.advance(by: .seconds(1000))
      #expect(try await store.text("key") == "new")
    }
  }

  @Test(
    "Exactly one concurrent creator of identical content replaces an expired value",
    arguments: conformanceKinds)
  func racingCreators(_ kind: StoreKind) async throws {
    let clock = ManualTime()
    try await withObjectStore(kind, clock: clock) { store in
      try await store.put("key", "same", expires: clock.objectTime + 1)
      clock.advance(by: .seconds(1))
      let winners = try await withThrowingTaskGroup(of: Int.self) { group in
        for _ in 0..<16 {
          group.addTask {
            let kind = try await failure { try await store.put("key", "same", if: .isMissing) }
            #expect(kind == nil || kind == .conditionFailed)
            return kind == nil ? 1 : 0
          }
        }
        return try await group.reduce(0, +)
      }
      #expect(winners == 1)
      #expect(try await store.text("key") == "same")
    }
  }

  @Test("A write without an expiry clears the previous expiry", arguments: conformanceKinds)
  func replacing(_ kind: StoreKind) async throws {
    let clock = ManualTime()
    try await withObjectStore(kind, clock: clock) { store in
      try await store.put("key", "1", expires: clock.objectTime + 5)
      try await store.put("key", "2", expires: clock.objectTime + 50)
      clock.advance(by: .seconds(10))
      #expect(try await store.text("key") == "2")
      try await store.put("key", "3")
      clock.advance(by: .seconds(100))
      #expect(try await store.text("key") == "3")
    }
  }
}
