import NIOCore
import ObjectStore
import Synchronization
import TestSupport
import Testing

@Suite("Object stores: write preconditions")
struct WriteConditionTests {
  @Test("Create only, and compare and swap", arguments: conformanceKinds)
  func conditions(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let other = WriteCondition.matches(.oneOf([try #require(ETag("other"))]))
      for condition in [WriteCondition.matches(.any), other] {
        #expect(try await writing(store, "missing", condition) == .conditionFailed)
        #expect(try await deleting(store, "missing", condition) == .conditionFailed)
      }
      #expect(try await store.get("missing") == .missing)

      let first = try await store.put("key", "1", if: .isMissing)
      #expect(try await writing(store, "key", .isMissing) == .conditionFailed)
      #expect(try await writing(store, "key", other) == .conditionFailed)
      let second = try await store.put("key", "2", if: .matches(.oneOf([first.etag])))
      #expect(try await writing(store, "key", .matches(.oneOf([first.etag]))) == .conditionFailed)
      let third = try await store.put("key", "3", if: .matches(.any))
      let several = WriteCondition.matches(.oneOf([first.etag, third.etag]))
      let fourth = try await store.put("key", "4", if: several)

      #expect(try await deleting(store, "key", other) == .conditionFailed)
      #expect(try await deleting(store, "key", .matches(.oneOf([second.etag]))) == .conditionFailed)
      #expect(try await deleting(store, "key", .isMissing) == .conditionFailed)
      #expect(try await store.text("key") == "4")
      let current: WriteCondition =
        .matches(.oneOf([fourth.etag]))
      #expect(try await deleting(store, "key", current) == nil)
      #expect(try await store.get("key") == .missing)
      #expect(try await deleting(store, "key", .none) == nil)
      try await store.put("key", "5", if: .isMissing)
    }
  }

  @Test("The condition is checked after the body has arrived", arguments: conformanceKinds)
  func lateCondition(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let old = try await store.put("key", "old")
      for condition in [WriteCondition.matches(.oneOf([old.etag])), .isMissing] {
        let key = condition == .isMissing ? "new" : "key"
        let source = PatternSource(size: 600_000) { offset in
          if offset == 0 { try await store.put(key, "faster") }
        }
        #expect(
          try await store.failure(
            writing: key, WriteRequest(length: nil, condition: condition), from: source)
            == .conditionFailed)
        #expect(try await store.text(key) == "faster")
      }
    }
  }

  @Test("Exactly one concurrent create succeeds", arguments: conformanceKinds)
  func racingCreators(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      for round in 0..<Soak.size(4, soaking: 50) {
        let winners = try await withThrowingTaskGroup(of: String?.self) { group in
          for writer in 0..<16 {
            group.addTask {
              let value = "writer \(writer)"
              let kind = try await failure {
                try await store.put("\(round)", value, if: .isMissing)
              }
              #expect(kind == nil || kind == .conditionFailed)
              return kind == nil ? value : nil
            }
          }
          var winners: [String] = []
          for try await winner in group { if let winner { winners.append(winner) } }
          return winners
        }
        #expect(winners.count == 1)
        let stored = try await store.text("\(round)")
        #expect(stored == winners.first)
      }
    }
  }

  @Test("No concurrent increment is lost", arguments: conformanceKinds)
  func counter(_ kind: StoreKind) async throws {
    // All concurrent writers but one must retry.
    let clients = Soak.size(6, soaking: 32)
    let increments = Soak.size(5, soaking: 32)
    try await withObjectStore(kind) { store in
      try await store.put("counter", "0")
      try await withThrowingTaskGroup(of: Void.self) { group in
        for _ in 0..<clients {
          group.addTask {
            for _ in 0..<increments {
              try await increment(store, "counter", pause: kind.conflictBackoff)
            }
          }
        }
        try await group.waitForAll()
      }
      #expect(try await store.text("counter") == "\(clients * increments)")
    }
  }

  @Test("Readers see complete values during concurrent writes", arguments: conformanceKinds)
  func concurrentReadersAndWriters(_ kind: StoreKind) async throws {
    try await withObjectStore(kind) { store in
      let key = try ObjectKey("key")
      let sizes = [1_000, 100_000, 400_000]
      func write(_ number: Int) async throws {
        _ = try await store.write(
          key, WriteRequest(length: sizes[number % 3]),
          from: PatternSource(size: sizes[number % 3], seed: UInt64(number % 3)))
      }
      try await write(0)
      try await withThrowingTaskGroup(of: Void.self) { group in
        for writer in 0..<3 {
          group.addTask {
            for number in 0..<Soak.size(6, soaking: 20) { try await write(writer + number) }
          }
        }
        for _ in 0..<4 {
          group.addTask {
            for _ in 0..<Soak.size(12, soaking: 40) {
              let (size, bytes) = try await store.read(key, ReadRequest()) { result in
                guard case .content(let info, _, let content) = result else {
                  throw TestError("no value: \(result)")
                }
                var bytes = ByteBuffer()
                while var next = try await content.next() { bytes.writeBuffer(&next) }
                return (info.size, bytes)
              }
              let seed = try #require(sizes.firstIndex(of: size))
              #expect(bytes.readableBytes == size)
              #expect(Pattern.matches(bytes, from: 0, seed: UInt64(seed)))
            }
          }
        }
        try await group.waitForAll()
      }
    }
  }

  private func writing(
    _ store: any ObjectStore, _ key: String, _ condition: WriteCondition
  ) async throws -> ObjectStoreError.Kind? {
    try await failure { try await store.put(key, "refused", if: condition) }
  }

  private func deleting(
    _ store: any ObjectStore, _ key: String, _ condition: WriteCondition
  ) async throws -> ObjectStoreError.Kind? {
    try await failure { try await store.remove(key, if: condition) }
  }
}

/// Increments a counter by compare-and-swap. For `pause`, see ``StoreKind/conflictBackoff``.
func increment(_ store: any ObjectStore, _ key: String, pause: Int = 0) async throws {
  while true {
    guard let value = try await store.get(key).value, let number = Int(value.text) else {
      throw TestError("\(key) has no number")
    }
    let condition = WriteCondition.matches(.oneOf([value.info.etag]))
    let outcome = try await failure { try await store.put(key, "\(number + 1)", if: condition) }
    switch outcome {
    case nil: return
    case .conditionFailed:
      if pause > 0 { try await Task.sleep(for: .milliseconds(Int.random(in: 0...pause))) }
    case .some(let kind): throw TestError("\(kind)")
    }
  }
}
