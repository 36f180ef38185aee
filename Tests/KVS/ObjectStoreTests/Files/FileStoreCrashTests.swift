import Glibc
import LocalServers
import TestSupport
import Testing

@testable import ObjectStore

@Suite("File store: crashes")
struct FileStoreCrashTests {
  @Test(
    "After a kill at a random moment, each key has its old or its new value",
    .timeLimit(.minutes(5)))
  func kills() async throws {
    try await withLocalProcesses { processes in
      try await withThrowingTaskGroup(of: Void.self) { group in
        for lane in 0..<Soak.size(2, soaking: 4) {
          group.addTask {
            // Cover both slow and fast syncs.
            let parent = lane % 2 == 0 ? TemporaryDirectory.disk : processes.directory
            try await withTemporaryDirectory(in: parent) { directory in
              try await kills(
                Soak.size(15, soaking: 50), directory, FileStoreProcess(processes: processes),
                seed: lane)
            }
          }
        }
        try await group.waitForAll()
      }
    }
  }

  /// Kills `count` workers, and further ones until a kill has interrupted a write.
  private func kills(
    _ count: Int, _ directory: String, _ worker: FileStoreProcess, seed: Int
  ) async throws {
    var generator = SeededRandom(seed: UInt64(seed))
    var history = ChangeHistory(log: "\(directory)/log")
    var (killed, orphanedFiles) = (0, 0)
    while killed < count || orphanedFiles == 0 {
      killed += 1
      let process = try await worker.start(
        "write", "\(directory)/store", history.log, "\(history.nextNumber)")
      try await process.line(containing: "ready")
      try await waitUntil("the worker begins a change") { [history] in history.hasUnreadEntries }
      // Kill at a random moment.
      try await Task.sleep(for: .microseconds(Int.random(in: 0...20_000, using: &generator)))
      try await process.kill()
      orphanedFiles += files(below: "\(directory)/store/temporary").count

      let store = try fileStore("\(directory)/store")
      #expect(files(below: "\(directory)/store/temporary") == [])
      #expect(directories(below: "\(directory)/store/temporary").count == 1)
      try history.readLog()
      for key in history.keys {
        let number = try ChangeHistory.number(in: try await store.text(key))
        #expect(history.isPossible(number, for: key), "\(key) has \(number as Int?)")
        history.settle(number, for: key)
      }
      #expect(try await store.names().allSatisfy { history.keys.contains($0) })
    }
  }

  @Test("A killed upload keeps the old value, and its file is removed at the next start")
  func killedUpload() async throws {
    try await withLocalProcesses { processes in
      let directory = try processes.newDirectory("store")
      let store = try fileStore(directory)
      try await store.put("key", "old")
      let process = try await FileStoreProcess(processes: processes).start("hold", directory, "key")
      try await process.line(containing: "holding")
      // The worker writes blocks asynchronously.
      try await waitUntil("the upload has a file") {
        !files(below: "\(directory)/temporary").isEmpty
      }
      _ = try fileStore(directory)
      #expect(files(below: "\(directory)/temporary").count == 1, "it lives, and so does its file")
      try await process.kill()
      _ = try fileStore(directory)
      #expect(files(below: "\(directory)/temporary") == [])
      #expect(try await store.text("key") == "old")
    }
  }
}
