import LocalServers
import TestSupport
import Testing

@testable import ObjectStore

@Suite("File store: one directory for several processes")
struct FileStoreSharingTests {
  @Test("Compare-and-swap across processes loses no update")
  func counter() async throws {
    try await withLocalProcesses { processes in
      let directory = try processes.newDirectory("store")
      let store = try fileStore(directory)
      try await store.put("counter", "0")
      let worker = FileStoreProcess(processes: processes)
      let count = Soak.size(60, soaking: 200)
      let running = [
        try await worker.start("increment", directory, "counter", "\(count)"),
        try await worker.start("increment", directory, "counter", "\(count)"),
      ]
      for _ in 0..<count { try await increment(store, "counter") }
      for process in running { #expect(try await process.waitForExit() == .exited(0)) }
      #expect(try await store.text("counter") == "\(3 * count)")
      #expect(files(below: "\(directory)/temporary") == [])
    }
  }
}
