import Glibc
import LocalServers
import Redis
import Testing

/// A connection is opened on an event loop, so its files must not keep that waiting.
@Suite struct HangingCredentialsTests {
  /// Opening a FIFO without a writer blocks, as a disk that hangs does.
  @Test(arguments: ["password-file", "ca-file"])
  func aConnectionFailsIfItsFileHangs(parameter: String) async throws {
    try await withTemporaryDirectory { directory in
      let path = "\(directory)/file"
      let address = try RedisAddress(parsing: "rediss://host?\(parameter)=\(path)")
      let readFiles = {
        _ = try address.login(fallback: nil)
        _ = try address.tls(fallback: nil)?.makeContext(address: address)
      }
      // Only the first read of a path may wait.
      #expect(throws: RedisError.self, performing: readFiles)
      mkfifo(path, 0o600)
      defer { close(open(path, O_WRONLY | O_NONBLOCK)) }
      let error = #expect(throws: RedisError.self, performing: readFiles)
      #expect(error?.message.contains(path) == true)
    }
  }
}
