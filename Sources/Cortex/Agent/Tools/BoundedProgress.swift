import Core
import Synchronization

/// What a tool says while it runs, as far as anybody wants to know: some tools are servers of strangers.
final class BoundedProgress: Sendable {
  private static let most = 100
  private static let longest = 200

  private let count = Atomic(0)
  private let send: @Sendable (String) -> Void

  init(_ send: @escaping @Sendable (String) -> Void) { self.send = send }

  func say(_ text: String) {
    guard count.add(1, ordering: .relaxed).newValue <= Self.most else { return }
    send(text.oneLine(to: Self.longest))
  }
}
