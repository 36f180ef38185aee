import TestSupport

extension RawConnection {
  /// Sends the SOCKS greeting and a `CONNECT` request, and returns the reply code.
  func connect(_ kind: UInt8, _ address: [UInt8], port: Int) async throws -> UInt8? {
    try await write([5, 1, 0])
    guard try await read(2) == [5, 0] else { return nil }
    try await write([5, 1, 0, kind] + address + [UInt8(port >> 8), UInt8(port & 255)])
    let reply = try await read(10)
    return reply.count == 10 ? reply[1] : nil
  }

  func connect(to name: String, port: Int) async throws -> UInt8? {
    try await connect(3, [UInt8(name.utf8.count)] + Array(name.utf8), port: port)
  }
}
