import Glibc
import Synchronization

/// Allocates TCP ports for test servers.
///
/// Ports come from the range in the variable `TEST_PORTS`, such as `17000-18874`. The test runner
/// gives concurrent jobs disjoint ranges. All lie below the kernel's ephemeral ports, so no outgoing
/// connection takes a port between its allocation and its use.
package enum FreePort {
  private static let range: ClosedRange<Int> = {
    let text = getenv("TEST_PORTS").map { String(cString: $0) } ?? ""
    let bounds = text.split(separator: "-").compactMap { Int($0) }
    return bounds.count == 2 && bounds[0] <= bounds[1] ? bounds[0]...bounds[1] : 17_000...23_999
  }()

  private static let unused = Mutex(range.shuffled())

  /// Returns a port that is free on all addresses and that this process has not returned before.
  ///
  /// - Throws: ``LocalServersError`` if the range is exhausted.
  package static func next() throws -> Int {
    while let port = unused.withLock({ $0.popLast() }) {
      if isFree(port) { return port }
    }
    throw LocalServersError(.system, "all TCP ports in \(range) have been used")
  }

  private static func isFree(_ port: Int) -> Bool {
    let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
    guard descriptor >= 0 else { return false }
    defer { close(descriptor) }
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = in_port_t(port).bigEndian
    address.sin_addr.s_addr = INADDR_ANY
    return withUnsafePointer(to: &address) { pointer in
      pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { generic in
        bind(descriptor, generic, socklen_t(MemoryLayout<sockaddr_in>.size)) == 0
      }
    }
  }
}
