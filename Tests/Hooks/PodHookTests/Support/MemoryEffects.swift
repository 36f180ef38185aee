import Synchronization

@testable import PodHook

/// An in-memory start marker.
final class MemoryMarker: StartMarker {
  private let giveUpAt = Mutex<Duration?>(nil)

  func read() -> Duration? { giveUpAt.withLock { $0 } }
  func write(giveUpAt moment: Duration) { giveUpAt.withLock { $0 = moment } }
  func erase() { giveUpAt.withLock { $0 = nil } }
}

/// Records exit codes instead of exiting.
final class MemoryExits: Sendable {
  private let noted = Mutex<[Int32]>([])

  var codes: [Int32] { noted.withLock { $0 } }
  func note(_ code: Int32) { noted.withLock { $0.append(code) } }
}
