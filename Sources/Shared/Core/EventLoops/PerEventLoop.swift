package import NIOCore
import NIOPosix

/// One value per event loop, such as a connection pool, so that callers avoid a thread hop.
package struct PerEventLoop<Value: Sendable>: Sendable {
  package let all: [Value]
  private let byEventLoop: [ObjectIdentifier: Int]

  /// Creates the collection from at least one event loop and its value.
  package init(_ values: [(any EventLoop, Value)]) {
    all = values.map { _, value in value }
    byEventLoop = Dictionary(
      uniqueKeysWithValues: values.enumerated().map { (ObjectIdentifier($1.0), $0) })
  }

  /// The index of the current event loop's value, or 0 when called on another thread.
  package var currentIndex: Int {
    MultiThreadedEventLoopGroup.currentEventLoop.flatMap { byEventLoop[ObjectIdentifier($0)] } ?? 0
  }

  package subscript(index: Int) -> Value { all[index] }
}
