import CXXHash
import NIOCore

/// The metadata at the start of a value's file, where one rename replaces it with the content.
///
/// All numbers are little-endian:
///
/// | offset | bytes | content |
/// | --- | --- | --- |
/// | 0 | 8 | `hkvs` and the version of the format, 2 |
/// | 8 | 8 | XXH3 checksum of the rest of the header |
/// | 16 | 8 | size of the content |
/// | 24 | 8 | modification time, in seconds since 1970 |
/// | 32 | 8 | expiry; `Int64.max` means never |
/// | 40 | 8 | modification time of the client's file; `Int64.max` if there is none |
/// | 48 | 5 × 2 | length of each text, 65,535 if it is missing |
/// | 58 | | the texts: key, ETag, content type, content encoding and attributes |
///
/// The attributes are the write ID, and then a line feed and the artifact tag if there is one.
/// ``FormatOneHeader`` reads the earlier format.
struct ValueHeader: Sendable {
  /// In bytes.
  static let maximumLength = 8 << 10
  private static let fixedLength = 58
  private static let checkedStart = 16
  static let format: UInt32 = 2
  /// `hkvs`
  private static let magic: UInt32 = 0x7376_6b68
  private static let noText = UInt16.max

  let key: ObjectKey
  var info: ObjectInfo

  private var texts: [String?] {
    let attributes = info.artifactTag.map { "\(info.writeID ?? "")\n\($0)" } ?? info.writeID
    return [key.text, info.etag.text, info.contentType, info.contentEncoding, attributes]
  }

  /// The length of the encoded header, in bytes. It does not depend on the size of the content.
  var length: Int { texts.reduce(Self.fixedLength) { $0 + ($1?.utf8.count ?? 0) } }

  /// The encoded header. ``length`` must not exceed ``maximumLength``.
  var bytes: ByteBuffer {
    var buffer = ByteBufferAllocator().buffer(capacity: length)
    buffer.writeMultipleIntegers(
      Self.magic, Self.format, 0 as UInt64, UInt64(info.size), info.modified, info.expires ?? .max,
      info.fileTime ?? .max,
      endianness: .little)
    for text in texts {
      buffer.writeInteger(text.map { UInt16($0.utf8.count) } ?? Self.noText, endianness: .little)
    }
    for case let text? in texts { buffer.writeString(text) }
    buffer.setInteger(Self.checksum(of: buffer, length: length), at: 8, endianness: .little)
    return buffer
  }

  enum ParseResult {
    case header(ValueHeader)
    /// A header of format 1, whose content has no checksums.
    case formatOne(ValueHeader)
    case newerFormat(UInt32)
    /// The buffer ends before the header does.
    case incomplete
    case corrupt
  }

  /// Parses the start of a key's file. On success, the buffer's reader index is at the content.
  static func read(_ key: ObjectKey, from buffer: inout ByteBuffer) -> ParseResult {
    let whole = buffer
    guard
      let (magic, format) = buffer.readMultipleIntegers(
        endianness: .little, as: (UInt32, UInt32).self)
    else { return .incomplete }
    guard magic == Self.magic, format > 0 else { return .corrupt }
    if format == 1 { return FormatOneHeader.read(key, from: &buffer) }
    if format > Self.format { return .newerFormat(format) }
    guard
      let (checksum, size, modified, expires, fileTime) = buffer.readMultipleIntegers(
        endianness: .little, as: (UInt64, Int64, Int64, Int64, Int64).self),
      let lengths = buffer.readMultipleIntegers(
        endianness: .little, as: (UInt16, UInt16, UInt16, UInt16, UInt16).self)
    else { return .incomplete }
    guard size >= 0 else { return .corrupt }
    /// Returns nil if the buffer is too short, and an inner nil for a missing text.
    func text(_ length: UInt16) -> String?? {
      length == noText ? .some(nil) : buffer.readString(length: Int(length)).map { $0 }
    }
    guard let storedKey = buffer.readSlice(length: Int(lengths.0)),
      let etag = buffer.readString(length: Int(lengths.1)), let type = text(lengths.2),
      let encoding = text(lengths.3), let attributes = text(lengths.4)
    else { return .incomplete }
    guard checksum == Self.checksum(of: whole, length: whole.readableBytes - buffer.readableBytes),
      storedKey.withUnsafeReadableBytes({ $0.elementsEqual(key.text.utf8) })
    else { return .corrupt }
    var info = ObjectInfo(
      size: Int(size), etag: ETag(validated: etag), modified: modified, contentType: type,
      contentEncoding: encoding, expires: expires == .max ? nil : expires)
    info.fileTime = fileTime == .max ? nil : fileTime
    info.writeID = attributes
    if let attributes, let end = attributes.utf8.firstIndex(of: UInt8(ascii: "\n")) {
      info.writeID = end == attributes.startIndex ? nil : String(attributes[..<end])
      info.artifactTag = String(Substring(attributes.utf8[end...].dropFirst()))
    }
    return .header(ValueHeader(key: key, info: info))
  }

  private static func checksum(of buffer: ByteBuffer, length: Int) -> UInt64 {
    buffer.withUnsafeReadableBytes {
      XXH3_64bits($0.baseAddress?.advanced(by: checkedStart), length - checkedStart)
    }
  }
}

extension ValueHeader {
  /// - Throws: `tooLarge` if the header would exceed ``maximumLength``.
  init(checking key: ObjectKey, _ info: ObjectInfo) throws(ObjectStoreError) {
    self.init(key: key, info: info)
    guard length <= Self.maximumLength else {
      throw ObjectStoreError(
        .tooLarge, "a key and its metadata can have at most \(Self.maximumLength) bytes")
    }
  }
}
