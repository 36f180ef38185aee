import ObjectStore
import TestSupport
import Testing

@Suite("Object stores: random operations")
struct ModelTests {
  @Test(
    "A store behaves like a dictionary, or refuses what its server cannot do",
    arguments: conformanceKinds, 1...UInt64(Soak.size(2, soaking: 20)))
  func matchesModel(_ kind: StoreKind, seed: UInt64) async throws {
    let clock = ManualTime()
    try await withObjectStore(kind, clock: clock) { store in
      var model = StoreModel([store], kind: kind, clock: clock, seed: seed)
      for _ in 0..<Soak.size(250, soaking: 1000) { try await model.step() }
      try await model.compareEverything()
    }
  }

  @Test(
    "Two replicas with local caches behave like one dictionary",
    arguments: conformanceKinds, 101...UInt64(100 + Soak.size(1, soaking: 20)))
  func cachedReplicasMatchModel(_ kind: StoreKind, seed: UInt64) async throws {
    let clock = ManualTime()
    try await withReplicas(2, of: kind, isCached: true, clock: clock) { replicas in
      var model = StoreModel(replicas, kind: kind, clock: clock, seed: seed)
      for _ in 0..<Soak.size(250, soaking: 1000) { try await model.step() }
      try await model.compareEverything()
    }
  }
}

/// Applies random operations to a store and to a dictionary, and compares the results.
private struct StoreModel {
  private struct Value {
    let text: String
    let etag: ETag
    let expires: Int64?
  }

  private let replicas: [any ObjectStore]
  /// The replica of the current step.
  private var store: any ObjectStore
  private let kind: StoreKind
  private let clock: ManualTime
  private var random: SeededRandom
  /// Indexed by bytes, because strings that differ only in normalization compare equal.
  private var values: [Bytes: Value] = [:]
  /// Every key that was used, so that later operations meet it and its relatives.
  private var keys: [String] = ["a"]
  private var written: [String] = []
  private var steps = 0

  init(_ replicas: [any ObjectStore], kind: StoreKind, clock: ManualTime, seed: UInt64) {
    self.replicas = replicas
    store = replicas[0]
    self.kind = kind
    self.clock = clock
    random = SeededRandom(seed: seed)
  }

  mutating func step() async throws {
    steps += 1
    if replicas.count > 1 { store = pick(replicas) }
    let key = nextKey()
    switch Int.random(in: 0..<20, using: &random) {
    case 0..<10:
      try await write(key)
      // This fills every cache, and checks that no earlier copy is served.
      if replicas.count > 1 { try await read(key) }
    case 10..<13:
      try await delete(key)
      if replicas.count > 1 { try await read(key) }
    case 13..<16: try await read(key)
    case 16..<19: try await list(near: key)
    default:
      // A long step also makes expired values eligible for removal in the background.
      clock.advance(by: .seconds(pick([5, 5, 400])))
      let now = clock.objectTime
      values = values.filter { ($0.value.expires ?? .max) > now }
    }
  }

  func compareEverything() async throws {
    for key in Set(keys.map(Bytes.init)) { try await read(key.description) }
    #expect(values.count > 10)
    for limit in [1, 1000] {
      let listed = try await store.names(ListRequest(limit: limit)).map(Bytes.init)
      #expect(listed == values.keys.sorted())
    }
  }

  private mutating func write(_ key: String) async throws {
    let (condition, holds) = try nextCondition(for: key)
    let expires = pick([nil, nil, clock.objectTime + 5, clock.objectTime + 20] as [Int64?])
    let text = pick(["", "same", "value \(steps)", "value \(steps)"])
    var allowed: [ObjectStoreError.Kind?] = [holds ? nil : .conditionFailed]
    if kind.refusesName(key) {
      allowed = [.invalidKey] + (holds ? [] : [.conditionFailed])
    } else if holds, kind.refusesNesting(key, among: values.keys) {
      allowed = [.conflict]
    } else if holds, kind == .seaweedfs,
      written.contains(where: { $0.utf8.starts(with: "\(key)/".utf8) })
    {
      // The server may not have removed the empty directory yet.
      allowed.append(.conflict)
    }
    var outcome: ObjectStoreError.Kind?
    do {
      let info = try await store.put(key, text, expires: expires, if: condition)
      written.append(key)
      values[Bytes(key)] = Value(text: text, etag: info.etag, expires: expires)
    } catch let error as ObjectStoreError {
      outcome = error.kind
    }
    try #require(allowed.contains(outcome), "step \(steps): write \(key.debugDescription)")
  }

  private mutating func delete(_ key: String) async throws {
    let (condition, holds) = try nextCondition(for: key)
    let expected: ObjectStoreError.Kind? = holds ? nil : .conditionFailed
    let outcome = try await failure { [store] in try await store.remove(key, if: condition) }
    if outcome == .invalidKey, kind.refusesName(key) { return }
    try #require(outcome == expected, "step \(steps): delete \(key.debugDescription)")
    if outcome == nil { values[Bytes(key)] = nil }
  }

  private func read(_ key: String) async throws {
    for replica in replicas { try await read(key, from: replica) }
  }

  private func read(_ key: String, from store: any ObjectStore) async throws {
    let found: StoredValue?
    do {
      found = try await store.get(key).value
    } catch let error as ObjectStoreError where error.kind == .invalidKey && kind.refusesName(key) {
      return
    }
    let expected = values[Bytes(key)]
    try #require(found?.text == expected?.text, "step \(steps): read \(key.debugDescription)")
    #expect(found?.info.etag == expected?.etag)
    #expect(found?.info.expires == expected?.expires)
  }

  private mutating func list(near key: String) async throws {
    let prefix = pick(["", beginning(of: key)])
    let other = nextKey()
    let request = ListRequest(
      prefix: prefix, after: pick([nil, key, other, beginning(of: other)] as [String?]),
      limit: pick([1, 2, 5, 100]),
      delimiter: pick([nil, nil, "/", "/", "-", ".", "/b"] as [String?]))
    let expected = ListModel.names(Array(values.keys), request)
    let page = try await store.list(request)
    let listed = page.entries.map { Bytes($0.name) }
    try #require(listed == Array(expected.prefix(request.limit)), "step \(steps): \(request)")
    #expect(page.next.map(Bytes.init) == (expected.count > request.limit ? listed.last : nil))
  }

  private mutating func nextCondition(for key: String) throws -> (WriteCondition, holds: Bool) {
    let current = values[Bytes(key)]?.etag
    let other = try #require(ETag("other"))
    switch Int.random(in: 0..<8, using: &random) {
    case 0: return (.isMissing, current == nil)
    case 1: return (.matches(.any), current != nil)
    case 2: return (.matches(.oneOf([current ?? other])), current != nil)
    case 3: return (.matches(.oneOf([other])), false)
    default: return (.none, true)
    }
  }

  /// Returns a known key, a relative of one, or a new key.
  private mutating func nextKey() -> String {
    while true {
      let known = pick(keys)
      let segment = pick(pick([SampleKeys.plainSegments, SampleKeys.reservedSegments]))
      let start = beginning(of: known)
      let key = pick([
        known, known, known, start, segment, "\(known)/\(segment)", "\(start)/\(segment)",
        "\(known)-\(segment)", "\(start)\(segment)", "\(segment)/\(known)",
      ])
      guard (try? ObjectKey(key)) != nil else { continue }
      // Most descendants of a refused key would be refused too.
      if !kind.refusesName(key) { keys.append(key) }
      return key
    }
  }

  private mutating func beginning(of key: String) -> String {
    let count = Int.random(in: 0...key.unicodeScalars.count, using: &random)
    return String(String.UnicodeScalarView(key.unicodeScalars.prefix(count)))
  }

  private mutating func pick<Element>(_ choices: [Element]) -> Element {
    choices[Int.random(in: choices.indices, using: &random)]
  }
}
