import Core
import NIOCore
package import NIOHTTP1

/// The status line and headers of a response, serialized as they are added.
///
/// The connection adds `date`, `connection`, and `content-length` or `transfer-encoding`.
package struct HTTPServerResponseHead: Sendable {
  package let status: HTTPResponseStatus
  var bytes: ByteBuffer

  package init(_ status: HTTPResponseStatus) {
    self.status = status
    bytes = ByteBufferAllocator().buffer(capacity: 512)
    switch status {
    case .ok: bytes.writeStaticString("HTTP/1.1 200 OK\r\n")
    case .partialContent: bytes.writeStaticString("HTTP/1.1 206 Partial Content\r\n")
    case .notModified: bytes.writeStaticString("HTTP/1.1 304 Not Modified\r\n")
    case .notFound: bytes.writeStaticString("HTTP/1.1 404 Not Found\r\n")
    default: bytes.writeString("HTTP/1.1 \(status.code) \(status.reasonPhrase)\r\n")
    }
  }

  /// Adds a header. Control characters in the value become spaces, which prevents header injection.
  package mutating func add(_ name: StaticString, _ value: String) {
    bytes.writeStaticString(name)
    add(value: value)
  }

  /// Adds a header with an untrusted name. It is dropped if the name is not an HTTP token.
  package mutating func add(name: String, _ value: String) {
    guard !name.isEmpty, name.utf8.allSatisfy(\.isHTTPTokenByte) else { return }
    bytes.writeString(name)
    add(value: value)
  }

  private mutating func add(value: String) {
    bytes.writeStaticString(": ")
    if value.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7f }) {
      bytes.writeString(value)
    } else {
      bytes.writeBytes(value.utf8.map { $0 >= 0x20 && $0 != 0x7f ? $0 : 0x20 })
    }
    bytes.writeStaticString("\r\n")
  }

  package mutating func add(_ name: StaticString, _ value: Int) {
    bytes.writeStaticString(name)
    bytes.writeStaticString(": ")
    bytes.writeString(String(value))
    bytes.writeStaticString("\r\n")
  }
}
