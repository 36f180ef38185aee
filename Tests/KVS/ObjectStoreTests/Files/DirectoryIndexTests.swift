import Core
import Glibc
import LocalServers
import Logging
import TestSupport
import Testing

@testable import ObjectStore

/// The limits are so low here that a directory of a few names counts as large.
@Suite("File store: large directories")
struct DirectoryIndexTests {
  private static let keys = (100..<160).map { "wide/\($0)" }

  private func makeStore(
    _ directory: String, clock: ManualTime = ManualTime(), watches: Bool = true
  ) throws -> FileObjectStore {
    var configuration = FileObjectStore.Configuration(directory: directory)
    configuration.indexLimits = .init(
      scannedNames: 4, runLength: 8, blockLength: 3, indexes: 3, changes: 40)
    if !watches {
      // Only `values/` itself is on a local file system.
      let local = try StoreDirectory(directory).values.status().st_ino
      configuration.isWatchable = { (try? $0.status().st_ino) == local }
    }
    return try FileObjectStore(configuration, clock: clock, logger: Logger(label: "test"))
  }

  private func makeIndexes(of store: StoreDirectory) -> DirectoryIndexes {
    DirectoryIndexes(of: store, .init(), isWatchable: { _ in true }, clock: ManualTime())
  }

  private func plantKeys(in directory: String) throws -> PlantedFiles {
    let planted = try PlantedFiles(in: directory)
    for key in Self.keys { try planted.add(key) }
    return planted
  }

  @Test("Pages match the model while another process changes the keys", arguments: [1, 2])
  func model(_ seed: UInt64) async throws {
    try await withTemporaryDirectory { directory in
      var random = SeededRandom(seed: seed)
      let store = try makeStore(directory)
      let planted = try PlantedFiles(in: directory)
      var known = SampleKeys.all.filter { $0.utf8.count < 260 }
      var present = Set(known.map(Bytes.init))
      for key in known { try planted.add(key) }
      for step in 0..<Soak.size(120, soaking: 3000) {
        let key = known[Int.random(in: known.indices, using: &random)]
        let new = ["", "a/", "a-"][step % 3] + SampleKeys.random(using: &random)
        if new.utf8.count < 400, (try? ObjectKey(new)) != nil {
          try planted.add(new)
          known.append(new)
          present.insert(Bytes(new))
        }
        let removed = known[Int.random(in: known.indices, using: &random)]
        try planted.remove(removed)
        present.remove(Bytes(removed))
        let count = Int.random(in: 0...key.unicodeScalars.count, using: &random)
        let start = String(String.UnicodeScalarView(key.unicodeScalars.prefix(count)))
        let positions: [String?] = [nil, key, start, removed]
        let delimiters: [String?] = [nil, "/", "-", "x"]
        let request = ListRequest(
          prefix: Bool.random(using: &random) ? "" : start,
          after: positions[Int.random(in: 0..<4, using: &random)], limit: 7,
          delimiter: delimiters[Int.random(in: 0..<4, using: &random)])
        let expected = Array(ListModel.names(Array(present), request).prefix(request.limit))
        let listed = try await store.list(request).entries.map { Bytes($0.name) }
        try #require(listed == expected, "step \(step): \(request)")
      }
      #expect(try await store.names(ListRequest(limit: 9)).map(Bytes.init) == present.sorted())
    }
  }

  @Test("Only the first page reads the directory, and later ones have every change")
  func readOnce() async throws {
    try await withTemporaryDirectory { directory in
      let planted = try plantKeys(in: directory)
      let store = try makeStore(directory)
      let reads = try DirectoryReads(of: "\(directory)/values/wide")
      _ = try await store.list(ListRequest(limit: 1))
      #expect(reads.take())
      try planted.add("wide/0")
      try planted.remove("wide/159")
      try await store.put("wide/z/z", "")
      let expected: [String] = ["wide/0"] + Array(Self.keys.dropLast()) + ["wide/z/z"]
      #expect(try await store.names(ListRequest(limit: 5)) == expected)
      #expect(!reads.take())
      #expect(files(below: "\(directory)/temporary") == [])
    }
  }

  @Test("A directory is read again after more changes than memory may hold")
  func manyChanges() async throws {
    try await withTemporaryDirectory { directory in
      let planted = try plantKeys(in: directory)
      let store = try makeStore(directory)
      _ = try await store.list(ListRequest(limit: 1))
      let reads = try DirectoryReads(of: "\(directory)/values/wide")
      for key in Self.keys.prefix(50) { try planted.remove(key) }
      #expect(try await store.names(ListRequest(limit: 5)) == Array(Self.keys.suffix(10)))
      #expect(reads.take())
    }
  }

  @Test("A directory that has replaced another one does not get its index")
  func replacedDirectory() async throws {
    try await withTemporaryDirectory { directory in
      let planted = try plantKeys(in: directory)
      let store = try makeStore(directory)
      _ = try await store.list(ListRequest(limit: 1))
      #expect(rename("\(directory)/values/wide", "\(directory)/old") == 0)
      try planted.add("wide/new")
      #expect(try await store.names() == ["wide/new"])
    }
  }

  @Test("Without inotify, an index lasts until its directory changes")
  func withoutWatcher() async throws {
    try await withTemporaryDirectory { directory in
      let planted = try plantKeys(in: directory)
      let store = try makeStore(directory, clock: ManualTime(unixSeconds: 1 << 40), watches: false)
      _ = try await store.list(ListRequest(limit: 1))
      let reads = try DirectoryReads(of: "\(directory)/values/wide")
      #expect(try await store.names(ListRequest(limit: 5)) == Self.keys)
      #expect(!reads.take())
      // The store's clock says that the directory's time stamp can only change from now on.
      let wide = try Descriptor("\(directory)/values/wide", O_RDONLY)
      let before = try wide.status().st_ctim.tv_nsec
      while try wide.status().st_ctim.tv_nsec == before { try planted.add("wide/0") }
      #expect(try await store.names(ListRequest(limit: 5)) == ["wide/0"] + Self.keys)
    }
  }

  @Test("Without inotify, a directory that has just changed gets no index")
  func unsettled() async throws {
    try await withTemporaryDirectory { directory in
      _ = try plantKeys(in: directory)
      let changed = try Descriptor("\(directory)/values/wide", O_RDONLY).status().st_ctim.tv_sec
      let clock = ManualTime(unixSeconds: changed + 2)
      let store = try makeStore(directory, clock: clock, watches: false)
      let reads = try DirectoryReads(of: "\(directory)/values/wide")
      for isRead in [true, true, false] {
        #expect(try await store.list(ListRequest(limit: 1)).entries.map(\.name) == ["wide/100"])
        #expect(reads.take() == isRead)
        clock.advance(by: .seconds(1))
      }
    }
  }

  @Test("An index has the changes that arrive while it is built, and no other is built meanwhile")
  func changeDuringBuild() async throws {
    try await withTemporaryDirectory { directory in
      let planted = try PlantedFiles(in: directory)
      for key in ["wide/old", "other/key"] { try planted.add(key) }
      let store = try StoreDirectory(directory)
      let indexes = makeIndexes(of: store)
      var concurrent: DirectoryIndex?
      let index = indexes.build("wide") { wide in
        let index = try? DirectoryIndex(of: wide, in: store, indexes.limits, CancellationFlag())
        concurrent = indexes.build("other", CancellationFlag())
        try? planted.add("wide/new")
        try? planted.remove("wide/old")
        return index
      }
      #expect(try index?.entries(in: 0).map(\.name) == ["new="])
      #expect(concurrent == nil)
      #expect(indexes.build("other", CancellationFlag()) != nil)
    }
  }

  @Test("An index is not used if the kernel's queue overflows while it is built")
  func overflow() async throws {
    try await withTemporaryDirectory { directory in
      try PlantedFiles(in: directory).add("wide/key")
      let store = try StoreDirectory(directory)
      let indexes = makeIndexes(of: store)
      var text = [UInt8](repeating: 0, count: 16)
      let setting = try Descriptor("/proc/sys/fs/inotify/max_queued_events", O_RDONLY)
      let length = withExtendedLifetime(setting) { read(setting.rawValue, &text, 16) }
      let capacity = try #require(Int(String(decoding: text.prefix(length - 1), as: UTF8.self)))
      let names = [".nfs1", ".nfs2"]
      close(creat("\(directory)/values/wide/\(names[0])", 0o600))
      let index = indexes.build("wide") { wide in
        let index = try? DirectoryIndex(of: wide, in: store, indexes.limits, CancellationFlag())
        for step in 0...capacity / 2 {
          _ = renameat(wide.rawValue, names[step % 2], wide.rawValue, names[1 - step % 2])
        }
        return index
      }
      #expect(index == nil)
      #expect(indexes.existing("wide") == nil)
      #expect(indexes.build("wide", CancellationFlag()) != nil)
    }
  }

  @Test("A directory is listed even if no index can be written")
  func withoutRoom() async throws {
    try await withTemporaryDirectory { directory in
      _ = try plantKeys(in: directory)
      let store = try makeStore(directory)
      for name in directories(below: "\(directory)/temporary") {
        #expect(rmdir("\(directory)/temporary/\(name)") == 0)
      }
      #expect(try await store.names(ListRequest(limit: 20)) == Self.keys)
    }
  }

  @Test("A common prefix and a refusal look at no more subdirectories than they need")
  func earlyEnd() async throws {
    try await withTemporaryDirectory { directory in
      let planted = try PlantedFiles(in: directory)
      for key in ["top/a/1", "top/a/2", "top/b/1", "top/b/2"] { try planted.add(key) }
      let store = try makeStore(directory)
      let reads = try ["a", "b"].map { try DirectoryReads(of: "\(directory)/values/top/\($0)") }
      #expect(try await store.names(ListRequest(delimiter: "/")) == ["top/"])
      #expect(reads.count { $0.take() } == 1)
      let keys = try await store.collectKeys(below: "top/", into: KeyCollector(maximumCount: 1))
      #expect(keys.isOverLimit)
      #expect(reads.count { $0.take() } == 1)
    }
  }
}
