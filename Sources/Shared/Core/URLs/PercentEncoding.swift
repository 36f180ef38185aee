/// Percent-encoding (RFC 3986, section 2).
package enum PercentEncoding {
  /// Appends `text` with every byte except `A-Z a-z 0-9 - . _ ~` encoded in upper-case hexadecimal.
  /// Set `keepsSlash` for a path.
  ///
  /// This matches `UriEncode` in
  /// https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html.
  package static func append(
    _ text: String, keepsSlash: Bool = false, to output: inout [UInt8]
  ) {
    for byte in text.utf8 {
      if byte.isAlphanumeric(or: "-._~") || (keepsSlash && byte == UInt8(ascii: "/")) {
        output.append(byte)
      } else {
        appendEscape(byte, to: &output)
      }
    }
  }

  /// Appends a byte as its escape: `%2F`.
  package static func appendEscape(_ byte: UInt8, to output: inout [UInt8]) {
    output.append(UInt8(ascii: "%"))
    output.append(hexadecimal[Int(byte >> 4)])
    output.append(hexadecimal[Int(byte & 15)])
  }

  /// Returns `text` encoded like ``append(_:keepsSlash:to:)``.
  package static func encode(_ text: String, keepsSlash: Bool = false) -> String {
    var output: [UInt8] = []
    output.reserveCapacity(text.utf8.count)
    append(text, keepsSlash: keepsSlash, to: &output)
    return String(decoding: output, as: UTF8.self)
  }

  /// Decodes each escape once, or returns nil if one is malformed. Set `plusIsSpace` for form data.
  package static func decode(
    _ text: some Collection<UInt8>, plusIsSpace: Bool = false
  ) -> [UInt8]? {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(text.count)
    var iterator = text.makeIterator()
    while let byte = iterator.next() {
      switch byte {
      case UInt8(ascii: "%"):
        guard let high = iterator.next()?.hexDigitValue, let low = iterator.next()?.hexDigitValue
        else { return nil }
        bytes.append(high << 4 | low)
      case UInt8(ascii: "+") where plusIsSpace: bytes.append(UInt8(ascii: " "))
      default: bytes.append(byte)
      }
    }
    return bytes
  }

  /// Decodes to a string. Returns nil if an escape is malformed or the result is not UTF-8.
  package static func decodeText(
    _ text: some Collection<UInt8>, plusIsSpace: Bool = false
  ) -> String? {
    decode(text, plusIsSpace: plusIsSpace).flatMap { String(validating: $0, as: UTF8.self) }
  }

  private static let hexadecimal = Array("0123456789ABCDEF".utf8)
}
