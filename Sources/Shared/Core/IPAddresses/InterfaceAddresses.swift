package import Glibc

/// The addresses of this host's network interfaces.
package enum InterfaceAddresses {
  /// Reads the addresses again on each call, because interfaces can change.
  package static func current() -> [AddressRange] {
    var list: UnsafeMutablePointer<ifaddrs>?
    guard getifaddrs(&list) == 0 else { return [] }
    defer { freeifaddrs(list) }
    var ranges: [AddressRange] = []
    var next = list
    while let entry = next?.pointee {
      // The pointer can be null, although its imported type is implicitly unwrapped.
      let socket: UnsafeMutablePointer<sockaddr>? = entry.ifa_addr
      if let address = socket.flatMap({ IPAddress(socket: $0) }) {
        ranges.append(AddressRange(address))
      }
      next = entry.ifa_next
    }
    return ranges
  }
}

extension IPAddress {
  /// Nil for sockets of other families.
  package init?(socket: UnsafePointer<sockaddr>) {
    let bytes = UnsafeRawPointer(socket)
    // `sockaddr_in`: family, port, address; `sockaddr_in6`: family, port, flow, address.
    let (start, count) =
      switch Int32(socket.pointee.sa_family) {
      case AF_INET: (4, 4)
      case AF_INET6: (8, 16)
      default: (0, 0)
      }
    self.init(bytes: Array(UnsafeRawBufferPointer(start: bytes + start, count: count)))
  }
}
