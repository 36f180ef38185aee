import Core
import NIOCore
package import NIOHTTP1

/// The status line and headers of a response, serialized as they are added.
///
/// The connection adds `date`, `connection`, and `content-length` or `transfer-encoding`.
package struct HTTPServerResponseHead: Sendable {
  package let status: HTTPResponseStatus
  private var bytes: [UInt8] = []

  package init(_ status: HTTPResponseStatus) {
    self.status = status
    bytes.reserveCapacity(512)
    switch status {
    case .ok: bytes += "HTTP/1.1 200 OK\r\n".utf8
    case .partialContent: bytes += "HTTP/1.1 206 Partial Content\r\n".utf8
    case .notModified: bytes += "HTTP/1.1 304 Not Modified\r\n".utf8
    case .notFound: bytes += "HTTP/1.1 404 Not Found\r\n".utf8
    default: bytes += "HTTP/1.1 \(status.code) \(status.reasonPhrase)\r\n".utf8
    }
  }

  /// Adds a header. Control characters in the value become spaces, which prevents header injection.
  package mutating func add(_ name: StaticString, _ value: String) {
    name.withUTF8Buffer { bytes += $0 }
    add(value: value)
  }

  /// Adds a header with an untrusted name. It is dropped if the name is not an HTTP token.
  package mutating func add(name: String, _ value: String) {
    var name = name
    name.withUTF8 { name in
      guard !name.isEmpty, name.allSatisfy(\.isHTTPTokenByte) else { return }
      bytes += name
      add(value: value)
    }
  }

  private mutating func add(value: String) {
    bytes.append(UInt8(ascii: ":"))
    bytes.append(UInt8(ascii: " "))
    var value = value
    value.withUTF8 { value in
      bytes += value
      for index in value.indices where value[index] < 0x20 || value[index] == 0x7f {
        bytes[bytes.count - value.count + index] = UInt8(ascii: " ")
      }
    }
    bytes.append(UInt8(ascii: "\r"))
    bytes.append(UInt8(ascii: "\n"))
  }

  package mutating func add(_ name: StaticString, _ value: Int) {
    add(name, String(value))
  }

  /// Returns the complete head, with room for `bodyBytes` more.
  consuming func serialized(bodyBytes: Int = 0) -> ByteBuffer {
    bytes += "\r\n".utf8
    var buffer = ByteBufferAllocator().buffer(capacity: bytes.count + bodyBytes)
    buffer.writeBytes(bytes)
    return buffer
  }
}
