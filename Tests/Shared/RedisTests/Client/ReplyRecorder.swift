import Synchronization

@testable import Redis

/// Records the results of commands in order of completion.
final class ReplyRecorder: Sendable {
  private let lines = Mutex<[String]>([])

  var all: [String] { lines.withLock { $0 } }

  /// Returns a completion that records the reply, or the error kind and `mayHaveRun`.
  func completion(_ name: String) -> @Sendable (PendingCommand.Reply) -> Void {
    { reply in
      let line =
        switch reply {
        case .success(let value): "\(name) = \(value.string ?? "\(value)")"
        case .failure(let error): "\(name): \(error.kind)\(error.mayHaveRun ? ", sent" : "")"
        }
      self.lines.withLock { $0.append(line) }
    }
  }

  func wait(for count: Int) async {
    while all.count < count { await Task.yield() }
  }
}
