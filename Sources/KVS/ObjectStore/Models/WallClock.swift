import Glibc

/// The time source for expiry and modification times. Tests replace it.
package struct WallClock: Sendable {
  private let read: @Sendable () -> Int64

  /// - Parameter read: Returns seconds since 1970.
  package init(_ read: @escaping @Sendable () -> Int64) { self.read = read }

  package static let system = WallClock { Int64(time(nil)) }

  /// In seconds since 1970.
  package var now: Int64 { read() }
}
