import NIOCore
package import NIOHTTP1

/// Request headers that are serialized once and sent with many requests.
package struct EncodedHeaders: Sendable {
  private(set) var bytes = ByteBuffer()

  /// - Parameter headers: Any but `Host`, `Content-Length` and `Transfer-Encoding`.
  package init(_ headers: HTTPHeaders) {
    for (name, value) in headers { bytes.writeHeader(name, value) }
  }
}

extension ByteBuffer {
  mutating func writeHeader(_ name: String, _ value: String) {
    writeString(name)
    writeStaticString(": ")
    writeString(value)
    writeStaticString("\r\n")
  }
}
