import NIOCore
import NIOWebSocket

/// Joins data frames into messages, and validates text as each fragment arrives.
///
/// NIOWebSocket's aggregator keeps every frame, so it has to limit their number. This type keeps
/// only the payload. `WebSocketFrameValidator` has already checked the frames' order and size.
struct MessageAssembler {
  private var payload = ByteBuffer()
  private var isText = false
  /// The length of the payload's prefix that is known to be valid UTF-8.
  private var validatedBytes = 0

  /// Adds a text, binary or continuation frame. Returns the message after its last frame.
  mutating func append(_ frame: WebSocketFrame) throws(WebSocketProtocolError) -> WebSocketMessage?
  {
    if frame.opcode == .continuation {
      payload.writeImmutableBuffer(frame.data)
    } else {
      (payload, isText, validatedBytes) = (frame.data, frame.opcode == .text, 0)
    }
    if isText { try validateText(isFinal: frame.fin) }
    guard frame.fin else { return nil }
    defer { payload = ByteBuffer() }
    return isText ? .text(payload) : .binary(payload)
  }

  private mutating func validateText(isFinal: Bool) throws(WebSocketProtocolError) {
    let range = validatedBytes..<payload.readableBytes - (isFinal ? 0 : incompleteScalarBytes)
    let isValid = payload.withUnsafeReadableBytes { bytes in
      let codeUnits = UnsafeRawBufferPointer(rebasing: bytes[range]).bindMemory(to: UInt8.self)
      do {
        _ = try UTF8Span(validating: codeUnits.span)
        return true
      } catch {
        return false
      }
    }
    guard isValid else { throw .invalidText }
    validatedBytes = range.upperBound
  }

  /// The number of trailing bytes that start a scalar which the next fragment may complete.
  private var incompleteScalarBytes: Int {
    let tail = payload.readableBytesView.dropFirst(validatedBytes).suffix(3)
    guard let lead = tail.lastIndex(where: { (0xc2...0xf4).contains($0) }) else { return 0 }
    // The leading one bits of a scalar's first byte give its length.
    let count = tail.endIndex - lead
    return count < (~tail[lead]).leadingZeroBitCount ? count : 0
  }
}
