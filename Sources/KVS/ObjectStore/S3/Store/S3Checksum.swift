import CZlib
import FoundationEssentials

/// The CRC-32 that a server keeps for the whole of a multipart upload.
///
/// An object's metadata is fixed when its upload begins, so http-kvs cannot store that checksum itself.
/// See https://docs.aws.amazon.com/AmazonS3/latest/userguide/checking-object-integrity.html.
enum S3Checksum {
  typealias Header = (name: String, value: String)

  private static let valueHeader = "x-amz-checksum-crc32"
  private static let typeHeader = "x-amz-checksum-type"
  private static let type = "FULL_OBJECT"
  /// Marks the objects whose checksum has that type, because Garage does not report the type.
  private static let mark = "full-object"

  /// The headers of `CreateMultipartUpload`.
  static let uploadHeaders: [Header] = [
    ("x-amz-checksum-algorithm", "CRC32"), (typeHeader, type),
    (S3ObjectRecord.checksumHeader, mark),
  ]
  /// Makes `GetObject` return the checksum. The response for a range has none.
  static let readHeader: Header = ("x-amz-checksum-mode", "ENABLED")

  static func text(_ crc32: UInt32) -> String {
    withUnsafeBytes(of: crc32.bigEndian) { Data($0).base64EncodedString() }
  }

  static func partHeader(_ crc32: UInt32) -> Header { (valueHeader, text(crc32)) }

  /// Returns the headers of `CompleteMultipartUpload`.
  static func completionHeaders(_ parts: [S3MultipartUpload.Part]) -> [Header] {
    let whole = parts.reduce(0) { crc32_combine($0, UInt($1.crc32), $1.count) }
    return [(valueHeader, text(UInt32(whole))), (typeHeader, type)]
  }

  /// Whether a response shows that the server keeps the checksum of its object.
  static func isKept(in response: S3Response) -> Bool {
    if let reported = response.header(typeHeader) { return reported == type }
    return response.header(S3ObjectRecord.checksumHeader) == mark
  }

  /// Returns nil unless the response has a checksum that covers the object's bytes, and not those of
  /// its parts' checksums.
  static func ofWholeObject(in response: S3Response) -> UInt32? {
    guard let text = response.header(valueHeader), isKept(in: response),
      let bytes = Data(base64Encoded: text), bytes.count == 4
    else { return nil }
    return bytes.reduce(0) { $0 << 8 | UInt32($1) }
  }
}
