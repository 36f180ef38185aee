import Glibc
import LLMProtocols

/// Finds the `model` field in a multipart form (RFC 7578), as used by audio and image requests.
enum MultipartModelField {
  private static let maximumParts = 64
  private static let maximumHeaderBytes = 4096
  private static let malformed = APIError.invalidRequest(
    "The form must follow RFC 7578: lines end with CRLF and are not folded, the headers of a part "
      + "have at most \(maximumHeaderBytes) bytes and no name*, there is one boundary, which occurs in "
      + "no part, and the last boundary ends with --.")

  /// Returns the position of the value, or `nil` if the body is not a form or has no such field.
  ///
  /// - Throws: Status 400 if the field appears twice, or the form is ambiguous enough that a
  ///   provider could find a different model in it.
  static func find(in body: [UInt8], contentType: String) throws(APIError) -> Range<Int>? {
    guard let boundary = try boundary(contentType) else { return nil }
    let delimiter = Array("--\(boundary)".utf8)
    guard var start = position(of: delimiter, in: body, from: 0) else { return nil }
    var model: Range<Int>?
    for _ in 0..<maximumParts {
      let head = start + delimiter.count
      guard let next = position(of: delimiter, in: body, from: head) else {
        guard model == nil || body[head...].starts(with: "--".utf8) else { throw malformed }
        return model
      }
      let end = next - 2
      guard body[end..<next].elementsEqual("\r\n".utf8),
        let headEnd = position(of: Array("\r\n\r\n".utf8), in: body, from: head),
        headEnd < end, headEnd - head <= maximumHeaderBytes
      else { throw malformed }
      let content = min(headEnd + 4, end)
      if try isModelPart(body[head..<headEnd]) {
        guard model == nil else {
          throw .invalidRequest("The form has two fields named model.", param: "model")
        }
        model = content..<end
      }
      start = next
    }
    // The remaining parts were not checked and could name another model.
    throw .invalidRequest("The form has more than \(maximumParts) fields.")
  }

  private static func boundary(_ contentType: String) throws(APIError) -> String? {
    guard contentType.lowercased().hasPrefix("multipart/form-data") else { return nil }
    let named = ascii(contentType.utf8).split(separator: ";").map { $0.drop(while: \.isWhitespace) }
      .filter { $0.lowercased().hasPrefix("boundary") }
    guard let parameter = named.first else { return nil }
    var value = parameter.dropFirst("boundary=".count)
    if value.first == "\"", value.last == "\"" { value = value.dropFirst().dropLast() }
    guard named.count == 1, parameter.lowercased().hasPrefix("boundary="),
      (1...70).contains(value.count), value.first != " ", value.last != " ",
      value.allSatisfy({ $0.isLetter || $0.isNumber || "'()+_,-./:=?* ".contains($0) })
    else { throw malformed }
    return String(value)
  }

  /// Whether a part's headers name it `model`, in any spelling that some parser accepts.
  private static func isModelPart(_ head: ArraySlice<UInt8>) throws(APIError) -> Bool {
    var isModel = false
    // Whitespace may follow a boundary (RFC 2046, section 5.1.1).
    for line in ascii(head).lowercased().drop(while: \.isWhitespace).split(separator: "\r\n") {
      guard line.first?.isWhitespace == false, !line.contains(where: \.isNewline) else {
        throw malformed
      }
      guard line.hasPrefix("content-disposition") else { continue }
      let plain = line.drop { $0 != ":" }.dropFirst().filter { !" \t\"\\".contains($0) }
      for parameter in plain.split(separator: ";") {
        if parameter.hasPrefix("name*") { throw malformed }
        if parameter == "name=model" { isModel = true }
      }
    }
    return isModel
  }

  /// Replaces non-ASCII bytes with `~`. A combining character could otherwise hide a separator.
  private static func ascii(_ bytes: some Collection<UInt8>) -> String {
    String(decoding: bytes.map { $0 < 0x80 ? $0 : UInt8(ascii: "~") }, as: UTF8.self)
  }

  private static func position(of pattern: [UInt8], in bytes: [UInt8], from start: Int) -> Int? {
    bytes.withUnsafeBytes { bytes in
      guard let base = bytes.baseAddress else { return nil }
      var index = start
      // Files are large, so skip from one candidate to the next with `memchr`.
      while index + pattern.count <= bytes.count,
        let found = memchr(base + index, Int32(pattern[0]), bytes.count - index)
      {
        index = UnsafeRawPointer(found) - base
        if index + pattern.count <= bytes.count,
          memcmp(base + index, pattern, pattern.count) == 0
        {
          return index
        }
        index += 1
      }
      return nil
    }
  }
}
