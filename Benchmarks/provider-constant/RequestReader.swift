import Glibc
import NIOCore

/// A minimal HTTP/1.1 parser for well-formed requests.
struct RequestReader {
  enum Request {
    case get
    case completion
    case stream
  }

  /// The request is malformed or too large.
  struct Garbage: Error {}

  private static let longestHead = 64 << 10
  private static let longestBody = 64 << 20

  private var unread = ByteBuffer()

  mutating func receive(_ bytes: inout ByteBuffer) {
    if unread.readableBytes == 0 {
      unread = bytes
    } else {
      unread.writeBuffer(&bytes)
    }
  }

  /// Returns the next complete request.
  mutating func next() throws(Garbage) -> Request? {
    guard unread.readableBytes > 0 else { return nil }
    guard let found = unread.withUnsafeReadableBytes({ Self.request(in: $0) }) else {
      if unread.readableBytes > Self.longestHead + Self.longestBody { throw Garbage() }
      return nil
    }
    guard found.length > 0 else { throw Garbage() }
    unread.moveReaderIndex(forwardBy: found.length)
    if unread.readableBytes == 0 { unread = ByteBuffer() }
    return found.request
  }

  private struct Found {
    /// The request's length in bytes, or 0 if it is malformed.
    var length = 0
    var request = Request.completion
  }

  /// Returns `nil` if the request is incomplete.
  private static func request(in bytes: UnsafeRawBufferPointer) -> Found? {
    guard let headEnd = position(of: "\r\n\r\n", in: bytes, from: 0) else {
      return bytes.count > longestHead ? Found() : nil
    }
    let bodyStart = headEnd + 4
    let head = UnsafeRawBufferPointer(rebasing: bytes[..<(headEnd + 2)])
    if head.starts(with: "GET ".utf8) { return Found(length: bodyStart, request: .get) }
    let bodyEnd: Int
    if let digits = position(of: "\r\ncontent-length:", in: head, from: 0) {
      let length = number(in: head, from: digits + 17)
      guard length <= longestBody else { return Found() }
      bodyEnd = bodyStart + length
      guard bodyEnd <= bytes.count else { return nil }
    } else if position(of: "\r\ntransfer-encoding:", in: head, from: 0) != nil {
      guard let end = position(of: "\r\n0\r\n\r\n", in: bytes, from: bodyStart) else { return nil }
      bodyEnd = end + 7
    } else {
      bodyEnd = bodyStart
    }
    let body = UnsafeRawBufferPointer(rebasing: bytes[bodyStart..<bodyEnd])
    return Found(length: bodyEnd, request: asksForStream(body) ? .stream : .completion)
  }

  /// Whether the body contains `"stream": true`, with or without spaces.
  private static func asksForStream(_ body: UnsafeRawBufferPointer) -> Bool {
    var start = 0
    while let found = position(of: "\"stream\"", in: body, from: start) {
      start = found + 8
      let rest = body[start...].drop { $0 == 0x20 || $0 == 0x0a || $0 == 0x0d || $0 == 0x09 }
      guard rest.first == UInt8(ascii: ":") else { continue }
      let value = rest.dropFirst().drop { $0 == 0x20 || $0 == 0x0a || $0 == 0x0d || $0 == 0x09 }
      if value.starts(with: "true".utf8) { return true }
    }
    return false
  }

  private static func number(in bytes: UnsafeRawBufferPointer, from start: Int) -> Int {
    var number = 0
    for byte in bytes[start...].drop(while: { $0 == 0x20 }) {
      guard (0x30...0x39).contains(byte), number < 1 << 32 else { break }
      number = number * 10 + Int(byte - 0x30)
    }
    return number
  }

  /// Finds a string, ignoring case.
  private static func position(
    of text: StaticString, in bytes: UnsafeRawBufferPointer, from start: Int
  ) -> Int? {
    guard let base = bytes.baseAddress, bytes.count - start >= text.utf8CodeUnitCount else {
      return nil
    }
    var from = start
    let last = bytes.count - text.utf8CodeUnitCount
    while from <= last,
      let found = memchr(base + from, Int32(text.utf8Start[0]), last - from + 1)
    {
      let place = base.distance(to: UnsafeRawPointer(found))
      if matches(text, base + place) { return place }
      from = place + 1
    }
    return nil
  }

  private static func matches(_ text: StaticString, _ bytes: UnsafeRawPointer) -> Bool {
    for index in 0..<text.utf8CodeUnitCount {
      let byte = bytes.load(fromByteOffset: index, as: UInt8.self)
      let lower = (0x41...0x5a).contains(byte) ? byte | 0x20 : byte
      if lower != text.utf8Start[index] { return false }
    }
    return true
  }
}
