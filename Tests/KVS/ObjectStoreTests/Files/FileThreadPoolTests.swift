import Core
import Dispatch
import TestSupport
import Testing

@testable import ObjectStore

@Suite("Files: a disk that hangs")
struct FileThreadPoolTests {
  @Test("A caller gives up, and later ones fail without queuing until the disk answers")
  func hang() async throws {
    let pool = FileThreadPool(count: 1)
    let (disk, hasBegun, laterCalls) = (DispatchSemaphore(value: 0), Observed(false), Observed(0))
    pool.submit {
      hasBegun.update { $0 = true }
      disk.wait()
    }
    try await waitUntil("the disk hangs") { hasBegun.current }
    for timeout in [Duration.milliseconds(4), .seconds(3600)] {
      let kind = try await failure {
        try await pool.run(timeout: timeout) { laterCalls.update { $0 += 1 } }
      }
      #expect(kind == .unavailable)
    }
    disk.signal()
    try await waitUntil("calls succeed") { (try? await pool.run { true }) == true }
    #expect(laterCalls.current == 0)
  }
}
