import Core
package import JSON

extension Span<UInt8> {
  /// The UTF-8 length of this JSON text, or of this part of a string, once its escapes are decoded.
  ///
  /// Half of a surrogate pair counts as two bytes, because a stream can split a pair.
  package var unescapedLength: Int {
    var length = count
    var rest = self
    while let start = rest.firstIndex(ofByte: UInt8(ascii: "\\")), start + 1 < rest.count {
      var written = 2
      var decoded = 1
      if rest[start + 1] == UInt8(ascii: "u"), start + 6 <= rest.count {
        var unit: UInt16 = 0
        for index in start + 2..<start + 6 {
          unit = unit << 4 | UInt16(rest[index].hexDigitValue ?? 0)
        }
        written = 6
        decoded = Unicode.Scalar(unit).map(UTF8.width) ?? 2
      }
      length -= written - decoded
      rest = rest.extracting(droppingFirst: start + written)
    }
    return length
  }
}

extension JSONNode {
  /// The length of the value's JSON text, whichever characters its sender has escaped.
  package var unescapedLength: Int {
    let bytes = rawBytes
    return bytes.span.unescapedLength
  }

  /// The UTF-8 length of a string; 0 for other values.
  package var textLength: Int { isString ? unescapedLength - 2 : 0 }
}
