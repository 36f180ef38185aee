import Core
import NIOCore

/// Reads the header of a value's file of format 1. The content follows it, without checksums.
///
/// All numbers are little-endian:
///
/// | offset | bytes | content |
/// | --- | --- | --- |
/// | 0 | 8 | `hkvs` and the version of the format, 1 |
/// | 8 | 8 | FNV-1a checksum of the rest of the header |
/// | 16 | 8 | size of the content |
/// | 24 | 16 | the ETag, as two 64-bit integers |
/// | 40 | 8 | modification time, in seconds since 1970 |
/// | 48 | 8 | expiry; `Int64.max` means never |
/// | 56 | 2 | length of the key |
/// | 58 | 2 | length of the content type, 65,535 if there is none |
/// | 60 | | key, content type |
enum FormatOneHeader {
  /// Parses what follows the version. On success, the buffer's reader index is at the content.
  static func read(_ key: ObjectKey, from buffer: inout ByteBuffer) -> ValueHeader.ParseResult {
    guard let checksum = buffer.readInteger(endianness: .little, as: UInt64.self) else {
      return .incomplete
    }
    let checked = buffer
    guard
      let (size, high, low, modified, expires, keyLength, typeLength) = buffer.readMultipleIntegers(
        endianness: .little, as: (Int64, UInt64, UInt64, Int64, Int64, UInt16, UInt16).self),
      let storedKey = buffer.readBytes(length: Int(keyLength)),
      let type = buffer.readString(length: typeLength == .max ? 0 : Int(typeLength))
    else { return .incomplete }
    guard checksum == FNV1a.hash64(checked.readableBytesView.dropLast(buffer.readableBytes)),
      size >= 0, storedKey.elementsEqual(key.text.utf8)
    else { return .corrupt }
    let info = ObjectInfo(
      size: Int(size), etag: ETag(high: high, low: low), modified: modified,
      contentType: typeLength == .max ? nil : type, expires: expires == .max ? nil : expires)
    return .formatOne(ValueHeader(key: key, info: info))
  }
}
