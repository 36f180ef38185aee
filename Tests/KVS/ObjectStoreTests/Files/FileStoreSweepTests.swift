import Glibc
import LocalServers
import Logging
import NIOCore
import TestSupport
import Testing

@testable import ObjectStore

@Suite("File store: sweeping")
struct FileStoreSweepTests {
  @Test("Only expired values are removed, together with their directories")
  func sweeping() async throws {
    let clock = ManualTime()
    try await withTemporaryDirectory { directory in
      let store = try fileStore(directory, clock: clock)
      let keys = SampleKeys.all.filter { $0.utf8.count < 1000 }
      for key in keys { try await store.put("gone/\(key)", "x", expires: clock.objectTime + 5) }
      try await store.put("stays", "for ever")
      try await store.put("later/key", "later", expires: clock.objectTime + 6)
      let all = files(below: "\(directory)/values").count
      #expect(try await store.sweep() == 0)
      clock.advance(by: .seconds(5))
      #expect(files(below: "\(directory)/values").count == all)
      #expect(try await store.sweep() == all - 2)
      #expect(files(below: "\(directory)/values") == ["later/key=", "stays="])
      #expect(directories(below: "\(directory)/values") == ["later"])
      clock.advance(by: .seconds(1))
      // A sweep also removes values that another process stored.
      #expect(try await fileStore(directory, clock: clock).sweep() == 1)
      #expect(files(below: "\(directory)/values") == ["stays="])
    }
  }

  @Test("A value that is written during a sweep is not removed")
  func freshValues() async throws {
    let clock = ManualTime()
    try await withTemporaryDirectory { directory in
      let store = try fileStore(directory, clock: clock)
      let sweeper = try fileStore(directory, clock: clock)
      for round in 0..<30 {
        for key in 0..<5 { try await store.put("a/\(key)", "old", expires: clock.objectTime + 1) }
        clock.advance(by: .seconds(1))
        try await withThrowingTaskGroup(of: Void.self) { group in
          group.addTask { _ = try await sweeper.sweep() }
          group.addTask { _ = try await store.sweep() }
          for key in 0..<5 {
            group.addTask { try await store.put("a/\(key)", "\(round)", if: .isMissing) }
          }
          try await group.waitForAll()
        }
        for key in 0..<5 { #expect(try await store.text("a/\(key)") == "\(round)") }
      }
    }
  }

  @Test("A running store sweeps periodically")
  func running() async throws {
    let clock = ManualTime()
    try await withTemporaryDirectory { directory in
      let configuration = FileObjectStore.Configuration(
        directory: directory, sweepInterval: .milliseconds(10))
      let store = try FileObjectStore(
        configuration, clock: clock, logger: Logger(label: "test"))
      try await store.put("key", "x", expires: clock.objectTime + 1)
      clock.advance(by: .seconds(1))
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await store.run() }
        try await waitUntil("the value is removed") { files(below: "\(directory)/values").isEmpty }
        group.cancelAll()
        try await group.waitForAll()
      }
    }
  }

  @Test("A sweep skips corrupt files")
  func corrupt() async throws {
    let clock = ManualTime()
    try await withTemporaryDirectory { directory in
      let store = try fileStore(directory, clock: clock)
      try await store.put("a/key", "x", expires: clock.objectTime + 1)
      try await store.put("b/key", "x", expires: clock.objectTime + 1)
      #expect(truncate("\(directory)/values/a/key=", 10) == 0)
      clock.advance(by: .seconds(1))
      #expect(try await store.sweep() == 1)
      #expect(files(below: "\(directory)/values") == ["a/key="])
    }
  }

  @Test("A file of a newer format does not keep the directory from getting its version")
  func newerFile() async throws {
    try await withTemporaryDirectory { directory in
      let store = try fileStore(directory)
      try await store.put("key", "x")
      let file = try Descriptor("\(directory)/values/key=", O_WRONLY)
      try file.write(ByteBuffer(bytes: [3]), at: 4)
      #expect(try await failure { _ = try await store.get("key") } == .format)
      try await store.sweep()
      #expect(try StoreFormat.isCurrent(directory))
    }
  }

  @Test("A sweep does not overwrite a version that it cannot read")
  func unreadableVersion() async throws {
    try await withTemporaryDirectory { directory in
      let store = try fileStore(directory)
      let file = try Descriptor("\(directory)/format", O_WRONLY | O_CREAT)
      try file.write(ByteBuffer(string: "3 beta"), at: 0)
      #expect(try await failure { try await store.sweep() } == .format)
      #expect(try file.status().st_nlink == 1)
    }
  }

  @Test("A sweep removes empty directories that a killed writer left")
  func emptyDirectories() async throws {
    let clock = ManualTime()
    try await withTemporaryDirectory { directory in
      let store = try fileStore(directory, clock: clock)
      try await store.put("a/key", "x", expires: clock.objectTime + 1)
      #expect(mkdir("\(directory)/values/empty", 0o700) == 0)
      #expect(mkdir("\(directory)/values/empty/below", 0o700) == 0)
      try await store.sweep()
      #expect(directories(below: "\(directory)/values") == ["a"])
    }
  }
}
