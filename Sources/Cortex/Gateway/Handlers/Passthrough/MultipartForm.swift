import LLMProtocols
import NIOCore

/// A multipart form (RFC 7578) of an audio or image request, of which only `model` is interpreted.
struct MultipartForm {
  private static let maximumParts = 64
  private static let maximumHeaderBytes = 4096
  private static let malformed = APIError.invalidRequest(
    "The form must follow RFC 7578: lines end with CRLF and are not folded, the headers of a part "
      + "have at most \(maximumHeaderBytes) bytes and no name*, there is one boundary, which occurs in "
      + "no part, and the last boundary ends with --. Only the field model may name a model, "
      + "and none a stored object.")

  /// From the first boundary to the last. A provider could take what surrounds them for JSON.
  private let parts: ArraySlice<UInt8>
  /// The contents of the parts that a provider could take for the file.
  private(set) var files: [ArraySlice<UInt8>] = []
  private var modelRange: Range<Int>?

  var model: String? { modelRange.map { String(decoding: parts[$0], as: UTF8.self) } }

  /// Returns the form for a provider, given its name for the model.
  func encoded(model: String?) -> ByteBuffer {
    let range = modelRange ?? parts.endIndex..<parts.endIndex
    var form = ByteBufferAllocator().buffer(capacity: parts.count + 256)
    form.writeBytes(parts[..<range.lowerBound])
    form.writeString(model ?? "")
    form.writeBytes(parts[range.upperBound...])
    form.writeString("\r\n")
    return form
  }

  /// - Throws: Status 400 if the form is invalid, or ambiguous enough that a provider could find a
  ///   different model in it.
  init(_ body: [UInt8], contentType: String) throws(APIError) {
    let delimiter = Array("--\(try Self.boundary(contentType))".utf8)
    guard let first = body.position(of: delimiter, from: 0) else { throw Self.malformed }
    var head = first + delimiter.count
    for _ in 0..<Self.maximumParts {
      if body[head...].starts(with: "--".utf8) {
        parts = body[first..<head + 2]
        return
      }
      guard let next = body.position(of: delimiter, from: head), case let end = next - 2,
        body[end..<next].elementsEqual("\r\n".utf8),
        let headEnd = body.position(of: Array("\r\n\r\n".utf8), from: head),
        headEnd < end, headEnd - head <= Self.maximumHeaderBytes
      else { throw Self.malformed }
      if try Self.isModelPart(body[head..<headEnd]) {
        guard modelRange == nil else {
          throw .invalidRequest("The form has two fields named model.", param: "model")
        }
        // Without a body, the provider's name for the model would be written among the headers.
        guard headEnd + 4 <= end else { throw Self.malformed }
        modelRange = headEnd + 4..<end
      }
      if Self.ascii(body[head..<headEnd]).lowercased().contains("file") {
        files.append(body[headEnd..<end].dropFirst(4))
      }
      head = next + delimiter.count
    }
    // The remaining parts were not checked and could name another model.
    throw .invalidRequest("The form has more than \(Self.maximumParts) fields.")
  }

  private static func boundary(_ contentType: String) throws(APIError) -> String {
    guard contentType.lowercased().hasPrefix("multipart/form-data") else { throw malformed }
    let named = ascii(contentType.utf8).split(separator: ";").map { $0.drop(while: \.isWhitespace) }
      .filter { $0.lowercased().hasPrefix("boundary") }
    guard let parameter = named.first else { throw malformed }
    var value = parameter.dropFirst("boundary=".count)
    if value.first == "\"", value.last == "\"" { value = value.dropFirst().dropLast() }
    guard named.count == 1, parameter.lowercased().hasPrefix("boundary="),
      (1...70).contains(value.count), value.first != " ", value.last != " ",
      value.allSatisfy({ $0.isLetter || $0.isNumber || "'()+_,-./:=?* ".contains($0) })
    else { throw malformed }
    return String(value)
  }

  /// Whether a part's headers name it `model`. Spellings that only some parsers take for a model
  /// are errors.
  private static func isModelPart(_ head: ArraySlice<UInt8>) throws(APIError) -> Bool {
    var isModel = false
    // Whitespace may follow a boundary (RFC 2046, section 5.1.1).
    for line in ascii(head).drop(while: \.isWhitespace).split(separator: "\r\n") {
      guard line.first?.isWhitespace == false, !line.contains(where: \.isNewline) else {
        throw malformed
      }
      guard line.lowercased().hasPrefix("content-disposition") else { continue }
      let value = line.drop { $0 != ":" }.dropFirst().filter { $0 != " " }
      if [#"form-data;name="model""#, "form-data;name=model"].contains(value) {
        isModel = true
        continue
      }
      for parameter in value.lowercased().filter({ !"\t\"\\".contains($0) }).split(separator: ";")
      where parameter.hasPrefix("name") {
        let names = parameter.dropFirst("name=".count).split(whereSeparator: "[].".contains)
        if parameter.hasPrefix("name*")
          || names.contains(where: { RequestReferences.isReference(formField: String($0)) })
        {
          throw malformed
        }
      }
    }
    return isModel
  }

  /// Replaces non-ASCII bytes with `~`. A combining character could otherwise hide a separator.
  private static func ascii(_ bytes: some Collection<UInt8>) -> String {
    String(decoding: bytes.map { $0 < 0x80 ? $0 : UInt8(ascii: "~") }, as: UTF8.self)
  }
}
