import Core
import Glibc
import LocalServers
import TestSupport
import Testing

@Suite struct HangingFileTests {
  /// Opening a FIFO without a writer blocks, as a disk that hangs does.
  @Test func aFileThatHangsFailsAndIsReadAgainOnceItAnswers() async throws {
    try await withTemporaryDirectory { directory in
      let diskGuard = DiskGuard()
      let path = "\(directory)/token"
      #expect(diskGuard.run(path) { true } == true)
      mkfifo(path, 0o600)
      #expect(diskGuard.run(path) { close(open(path, O_RDONLY)) } == nil)
      #expect(diskGuard.run(path) { true } == nil)
      close(open(path, O_WRONLY))
      try await waitUntil("the file answers") { diskGuard.run(path) { true } == true }
    }
  }
}
