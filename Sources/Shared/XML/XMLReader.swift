import CExpat

/// A streaming XML parser on top of expat, with limits on depth and length.
///
/// Attributes, comments and processing instructions are skipped. A document type declaration is
/// rejected: S3 never sends one, and the entities that it defines could expand without bound.
package final class XMLReader {
  package enum Event: Hashable {
    case start(String)
    case end(String)
    /// All text between two tags. Never empty.
    case text(String)
  }

  private static let maximumDepth = 32
  private static let maximumNameBytes = 256
  /// The limit on the text between two tags, and on input that has produced no event yet.
  private static let maximumTokenBytes = 64 << 10

  private let parser = XML_ParserCreate("UTF-8")
  private var sanitizer = XMLSanitizer()
  private var events: [Event] = []
  private var text = ""
  private var depth = 0
  private var bytesSinceEvent = 0
  private var failure: XMLError?

  package init() {
    XML_SetUserData(parser, Unmanaged.passUnretained(self).toOpaque())
    XML_SetStartElementHandler(parser) { context, name, _ in
      if let name { XMLReader.from(context)?.startElement(String(cString: name)) }
    }
    XML_SetEndElementHandler(parser) { context, name in
      if let name { XMLReader.from(context)?.endElement(String(cString: name)) }
    }
    XML_SetCharacterDataHandler(parser) { context, start, count in
      XMLReader.from(context)?.appendText(UnsafeRawBufferPointer(start: start, count: Int(count)))
    }
    XML_SetProcessingInstructionHandler(parser) { context, target, data in
      guard let target, let data, String(cString: target) == XMLSanitizer.target,
        let scalar = UInt32(String(cString: data)).flatMap({ Unicode.Scalar($0) })
      else { return }
      Array(String(scalar).utf8).withUnsafeBytes { bytes -> Void in
        XMLReader.from(context)?.appendText(bytes)
      }
    }
    XML_SetStartDoctypeDeclHandler(parser) { context, _, _, _, _ in
      XMLReader.from(context)?.stop(.malformed("document type declarations are not allowed"))
    }
  }

  deinit { XML_ParserFree(parser) }

  /// Parses the next bytes of the document, which may be split anywhere, and returns their events.
  ///
  /// - Parameter isFinal: Whether the document ends here. If so, it must be complete.
  package func parse(_ chunk: [UInt8], isFinal: Bool = false) throws(XMLError) -> [Event] {
    let bytes = sanitizer.sanitize(chunk, isFinal: isFinal)
    guard let count = Int32(exactly: bytes.count) else { throw .tooLong }
    defer { events = [] }
    guard XML_Parse(parser, bytes, count, isFinal ? 1 : 0) == XML_STATUS_OK else {
      let reason = XML_ErrorString(XML_GetErrorCode(parser)).map { String(cString: $0) }
      throw failure ?? .malformed(reason ?? "unknown error")
    }
    // expat buffers an unfinished tag or comment without a limit of its own.
    bytesSinceEvent = events.isEmpty ? bytesSinceEvent + chunk.count : 0
    guard bytesSinceEvent <= Self.maximumTokenBytes else { throw .tooLong }
    return events
  }

  private static func from(_ context: UnsafeMutableRawPointer?) -> XMLReader? {
    context.map { Unmanaged<XMLReader>.fromOpaque($0).takeUnretainedValue() }
  }

  private func startElement(_ name: String) {
    depth += 1
    if depth > Self.maximumDepth { stop(.tooDeep) }
    if name.utf8.count > Self.maximumNameBytes { stop(.tooLong) }
    emit(.start(name))
  }

  private func endElement(_ name: String) {
    depth -= 1
    emit(.end(name))
  }

  private func appendText(_ bytes: UnsafeRawBufferPointer) {
    guard depth > 0 else { return stop(.malformed("text outside the root element")) }
    guard text.utf8.count + bytes.count <= Self.maximumTokenBytes else { return stop(.tooLong) }
    text += String(decoding: bytes, as: UTF8.self)
  }

  private func emit(_ tag: Event) {
    if !text.isEmpty { events.append(.text(text)) }
    text = ""
    events.append(tag)
  }

  private func stop(_ error: XMLError) {
    guard failure == nil else { return }
    failure = error
    XML_StopParser(parser, 0)
  }
}

/// The reason why an XML document was rejected.
package enum XMLError: Error, Hashable {
  case malformed(String)
  case tooDeep
  /// A name, tag, comment or text exceeds its limit.
  case tooLong
}
