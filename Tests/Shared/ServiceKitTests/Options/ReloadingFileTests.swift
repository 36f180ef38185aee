import Glibc
import LocalServers
import Logging
import NIOPosix
import ServiceKit
import Testing

@Suite struct ReloadingFileTests {
  /// The first lookup misses and then blocks in its reload, because the file is a named pipe. A
  /// second lookup loads the token meanwhile, and the first one's own reload yields nothing new.
  @Test func aLookupSeesWhatAnotherThreadHasReloaded() async throws {
    try await withTemporaryDirectory { directory in
      let path = directory + "/tokens"
      try writeFile("old", to: path)
      let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
      let tokens = try ReloadingFile<String>(
        "tokens file", path: path, limit: 100, logger: logger,
        parse: { try Secret(fileContents: $0).reveal })
      let findNew: @Sendable () -> String? = { tokens.find { $0 == "new" ? $0 : nil } }
      unlink(path)
      try #require(mkfifo(path, 0o600) == 0)
      let threads = NIOThreadPool(numberOfThreads: 2)
      threads.start()
      defer { threads.shutdownGracefully { _ in } }

      async let first = threads.runIfActive { findNew() }
      // Opening a pipe for writing returns when a reader has opened it.
      let writer = try await threads.runIfActive { open(path, O_WRONLY | O_CLOEXEC) }
      do {
        defer { close(writer) }
        try writeFile("new", to: path)
        #expect(findNew() == "new")
      }
      let token = try await first
      #expect(token == "new")
    }
  }
}
