import ObjectStore
import TestSupport
import Testing

@Suite("Object stores: keys")
struct KeyTests {
  @Test(
    "Unusual keys are either rejected, or stored separately and listed in byte order",
    arguments: conformanceKinds)
  func everyKey(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let keys = try await store.putAll(SampleKeys.all, on: kind)
      for key in keys { #expect(try await store.text(key) == "value of \(key)") }
      #expect(try await store.names().map(Bytes.init) == keys.map(Bytes.init).sorted())

      for (index, key) in keys.enumerated() {
        try await store.remove(key)
        #expect(try await store.get(key) == .missing)
        guard index + 1 < keys.count else { continue }
        let next = keys[index + 1]
        #expect(try await store.text(next) == "value of \(next)")
      }
      #expect(try await store.names() == [])
    }
  }

  @Test(
    "A key above or below another is stored and listed, or refused", arguments: conformanceKinds)
  func nesting(_ kind: StoreKind) async throws {
    let clock = ManualTime()
    try await withObjectStore(kind, clock: clock) { store in
      let keys = try await store.putAll(["a/1", "a/1/x/y", "b/1/x/y", "b/1"], on: kind)
      #expect(try await store.names() == keys.sorted())
      #expect(try await store.get("b/1/x") == .missing)
      for key in keys { try await store.remove(key) }
      #expect(try await store.names(ListRequest(delimiter: "/")) == [])
      // Neither a deleted nor an expired key is in the way, but SeaweedFS's empty directories are.
      let later = kind == .seaweedfs ? ["a/1", "a/1/x/y"] : ["b/1", "b/1/x/y/z", "b", "b/1"]
      for key in later {
        try await store.put(key, "value", expires: clock.objectTime + 1, if: .isMissing)
        #expect(try await store.names() == [key])
        clock.advance(by: .seconds(1))
      }
    }
  }

  @Test(
    "All accepted keys are listed after concurrent creation", arguments: conformanceKinds)
  func racingRelatives(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let stored = try await withThrowingTaskGroup(of: [String].self) { group in
        for key in (0..<5).flatMap({ ["\($0)", "\($0)/a", "\($0)/a/b"] }) {
          group.addTask {
            let outcome = try await failure { try await store.put(key, "value") }
            #expect(outcome == nil || outcome == .conflict)
            return outcome == nil ? [key] : []
          }
        }
        var stored: [String] = []
        for try await keys in group { stored += keys }
        return stored
      }
      #expect(stored.count >= 5)
      #expect(try await store.names() == stored.sorted())
    }
  }

  @Test("Canonically equivalent Unicode strings are different keys", arguments: conformanceKinds)
  func normalization(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      try await store.put("\u{e9}", "one letter")
      #expect(try await store.get("e\u{301}") == .missing)
      try await store.put("e\u{301}", "two")
      #expect(try await store.text("\u{e9}") == "one letter")
    }
  }
}

/// A key that compares by bytes, unlike `String`.
struct Bytes: Comparable, Hashable, CustomStringConvertible {
  let bytes: [UInt8]

  init(_ text: String) { bytes = Array(text.utf8) }

  var description: String { String(decoding: bytes, as: UTF8.self) }

  static func < (left: Bytes, right: Bytes) -> Bool {
    left.bytes.lexicographicallyPrecedes(right.bytes)
  }
}
