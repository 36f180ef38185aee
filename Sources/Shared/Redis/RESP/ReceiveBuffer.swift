import NIOCore

/// Buffers received bytes until ``RESPParser`` can read a whole line or string from them.
///
/// Each byte is scanned once and copied a bounded number of times. Payloads are returned as slices.
/// Appending to storage that a slice shares would copy all of it, so the unread bytes then move to
/// new storage.
struct ReceiveBuffer {
  private var bytes = ByteBuffer()
  /// Whether no slice shares the storage of `bytes`.
  private var isExclusive = false
  /// Readable bytes already known to hold no line end.
  private var scanned = 0
  /// The number of bytes consumed since the start of the stream.
  private(set) var offset: Int64 = 0

  var count: Int { bytes.readableBytes }

  mutating func append(_ chunk: ByteBuffer) {
    guard chunk.readableBytes > 0 else { return }
    if bytes.readableBytes == 0 {
      bytes = chunk
      isExclusive = false
      return
    }
    if !isExclusive {
      var copy = ByteBuffer()
      copy.reserveCapacity(bytes.readableBytes + chunk.readableBytes)
      copy.writeImmutableBuffer(bytes)
      bytes = copy
      isExclusive = true
    } else if bytes.readerIndex > max(4096, bytes.readableBytes) {
      bytes.discardReadBytes()
    }
    bytes.writeImmutableBuffer(chunk)
  }

  /// Reads the first line of a value, or returns nil if it is incomplete.
  mutating func readHeader(
    lineLength limit: Int
  ) throws(RESPError) -> (header: RESPHeader, length: Int)? {
    guard let length = try lineLength(limit: limit) else { return nil }
    let header = try RESPHeader(line: bytes, length: length, at: offset)
    consume(length + 2)
    scanned = 0
    return (header, length + 2)
  }

  /// Reads `length` bytes and the CR LF after them, or returns nil if they are incomplete.
  mutating func readPayload(length: Int) throws(RESPError) -> ByteBuffer? {
    guard bytes.readableBytes >= length + 2 else { return nil }
    let end = bytes.readerIndex + length
    guard bytes.getInteger(at: end, as: UInt16.self) == 0x0D0A else {
      throw RESPError(
        .missingTerminator, at: offset, "a payload of \(length) bytes does not end in CR LF")
    }
    let payload = bytes.getSlice(at: bytes.readerIndex, length: length) ?? ByteBuffer()
    isExclusive = false
    consume(length + 2)
    return payload
  }

  private mutating func consume(_ length: Int) {
    bytes.moveReaderIndex(forwardBy: length)
    offset += Int64(length)
    // Release the storage, so that NIO can reuse it.
    if bytes.readableBytes == 0 { bytes = ByteBuffer() }
  }

  private mutating func lineLength(limit: Int) throws(RESPError) -> Int? {
    let available = bytes.readableBytes
    guard available > 0 else { return nil }
    let end = Self.firstLineEnd(in: bytes, from: scanned)
    guard (end ?? available) <= limit else {
      throw RESPError(.limitExceeded, at: offset, "a line is longer than \(limit) bytes")
    }
    guard let end else {
      if scanned == 0 { try RESPHeader.checkType(of: bytes, at: offset) }
      scanned = available
      return nil
    }
    let position = bytes.readerIndex + end
    let isComplete = end + 1 < available
    guard bytes.getInteger(at: position, as: UInt8.self) == 0x0D,
      !isComplete || bytes.getInteger(at: position + 1, as: UInt8.self) == 0x0A
    else {
      throw RESPError(.missingTerminator, at: offset, "a line does not end in CR LF")
    }
    scanned = end
    return isComplete ? end : nil
  }

  /// Returns the offset of the first CR or LF.
  private static func firstLineEnd(in bytes: ByteBuffer, from start: Int) -> Int? {
    let span = bytes.readableBytesUInt8Span
    var index = start
    while index < span.count {
      let byte = span[index]
      if byte == 0x0D || byte == 0x0A { return index }
      index += 1
    }
    return nil
  }
}
