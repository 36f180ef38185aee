/// A queue from which one task takes what callbacks have put in.
// Confined to the scheduler's thread.
final class Mailbox<Element: Sendable>: @unchecked Sendable {
  private var elements: [Element] = []
  private var receiver: UnsafeContinuation<Element?, Never>?

  func put(_ element: Element) {
    guard let receiver = receiver.take() else { return elements.append(element) }
    receiver.resume(returning: element)
  }

  /// Returns nil if the task is cancelled.
  func take() async -> Element? {
    if Task.isCancelled { return nil }
    if !elements.isEmpty { return elements.removeFirst() }
    return await withTaskCancellationHandler {
      await withUnsafeContinuation { receiver = $0 }
    } onCancel: {
      receiver.take()?.resume(returning: nil)
    }
  }
}
