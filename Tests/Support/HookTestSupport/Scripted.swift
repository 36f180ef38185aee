/// A test store that records its calls and can make them fail or block.
protocol Scripted: Sendable {
  associatedtype Operation: Hashable, Sendable
  var script: CallScript<Operation> { get }
}

extension Scripted {
  /// The calls so far, in order.
  var calls: [Operation] { script.calls }

  func fail(_ operations: Operation...) { script.fail(operations) }

  /// Lets operations take effect, but loses their responses.
  func loseResponses(to operations: Operation...) { script.loseResponses(to: operations) }

  /// Ends failures and losses.
  func recover() { script.recover() }

  /// Runs a closure before every operation, including failing ones.
  func before(_ hook: @escaping @Sendable (Operation) -> Void) { script.before(hook) }

  /// Blocks an operation before it takes effect.
  func hold(_ operation: Operation) { script.hold(operation) }

  /// Unblocks the blocked operations.
  func unblock() { script.unblock() }

  /// Waits until the operation has been called the given number of times in total.
  func called(_ operation: Operation, times: Int = 1) async {
    await script.called(operation, times: times)
  }

  /// Waits until the caller of a blocked operation has been cancelled.
  func cancelled(_ operation: Operation) async { await script.cancelled(operation) }
}
