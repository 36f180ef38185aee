import Glibc
package import NIOCore
import NIOPosix

/// Resolves host names to IP addresses.
package protocol NameResolver: Sendable {
  /// Returns the addresses in order of preference. For an unknown name it fails or returns none.
  func addresses(of name: String, on eventLoop: any EventLoop) -> EventLoopFuture<[IPAddress]>
}

/// Resolves names with `getaddrinfo`, which follows `/etc/nsswitch.conf`.
package struct SystemResolver: NameResolver {
  /// How many lookups run at once in a process. Further ones wait.
  package static let concurrency = 16
  /// `getaddrinfo` blocks. A dedicated pool keeps slow lookups from delaying other work.
  private static let threads: NIOThreadPool = {
    let threads = NIOThreadPool(numberOfThreads: concurrency)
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
    guard status == 0 else {
      throw NameResolutionError(reason: String(cString: gai_strerror(status)))
    }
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

/// A host name could not be resolved.
package struct NameResolutionError: Error, CustomStringConvertible {
  package let reason: String

  package init(reason: String) { self.reason = reason }

  package var description: String { "the name has no address: \(reason)" }
}
