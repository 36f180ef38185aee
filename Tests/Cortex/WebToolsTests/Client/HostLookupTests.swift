import Core
import Glibc
import NIOCore
import NIOPosix
import Testing

struct HostLookupTests {
  /// Blocking work can occupy the shared thread pool for a long time.
  @Test func resolvesWhileTheSharedThreadPoolIsBusy() async throws {
    var ends: [Int32] = [0, 0]
    try #require(pipe(&ends) == 0)
    let (readEnd, writeEnd) = (ends[0], ends[1])
    let eventLoop = MultiThreadedEventLoopGroup.singleton.next()
    let rateLimited = (0..<64).map { _ in
      NIOThreadPool.singleton.runIfActive(eventLoop: eventLoop) {
        // Until the other end is closed.
        var byte: UInt8 = 0
        _ = read(readEnd, &byte, 1)
      }
    }
    let found = GuardedResolver(
      addressGuard: AddressGuard(allowed: [AddressRange("127.0.0.1/32")].compactMap { $0 })
    )
    .resolve("127.0.0.1", deadline: .now() + .seconds(120), on: eventLoop)
    let addresses = try? await found.get()
    close(writeEnd)
    for work in rateLimited { try await work.get() }
    close(readEnd)
    #expect(addresses?.map(\.description) == ["127.0.0.1"])
  }
}
