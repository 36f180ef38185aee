import Glibc
package import NIOCore
import NIOPosix

/// Finds the addresses of names.
package protocol NameResolving: Sendable {
  /// In the order in which they are to be tried. Fails, or is empty, for a name that has none.
  func addresses(of name: String, on eventLoop: any EventLoop) -> EventLoopFuture<[IPAddress]>
}

/// As all programs of this machine find them: `/etc/hosts`, then DNS, as `/etc/nsswitch.conf` says.
package struct SystemResolver: NameResolving {
  /// For the calls of the C library, which block: names that take long hold up nothing but other names.
  private static let threads: NIOThreadPool = {
    let threads = NIOThreadPool(numberOfThreads: 16)
    threads.start()
    return threads
  }()

  package init() {}

  package func addresses(
    of name: String, on eventLoop: any EventLoop
  ) -> EventLoopFuture<[IPAddress]> {
    Self.threads.runIfActive(eventLoop: eventLoop) { try Self.lookUp(name) }
  }

  private static func lookUp(_ name: String) throws -> [IPAddress] {
    var hints = addrinfo()
    hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
    hints.ai_flags = AI_ADDRCONFIG
    var list: UnsafeMutablePointer<addrinfo>?
    let status = getaddrinfo(name, nil, &hints, &list)
    defer { if let list { freeaddrinfo(list) } }
    guard status == 0 else { throw UnknownName(reason: String(cString: gai_strerror(status))) }
    var addresses: [IPAddress] = []
    var next = list
    while let entry = next?.pointee {
      if let address = IPAddress(socket: entry.ai_addr), !addresses.contains(address) {
        addresses.append(address)
      }
      next = entry.ai_next
    }
    return addresses
  }
}

/// A name without addresses.
package struct UnknownName: Error, CustomStringConvertible {
  package let reason: String

  package init(reason: String) { self.reason = reason }

  package var description: String { "the name has no address: \(reason)" }
}
