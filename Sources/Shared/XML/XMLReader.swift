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
  // expat calls one handler at a time. Checking that costs 7 % of a listing from a bucket.
  /// The closure of the current call of ``parse(_:isFinal:receive:)``.
  @exclusivity(unchecked) private var receive: ((Event) throws(XMLError) -> Void)?
  /// The text since the last tag.
  @exclusivity(unchecked) private var text: [UInt8] = []
  /// The names of the elements that are open.
  @exclusivity(unchecked) private var path: [String] = []
  @exclusivity(unchecked) private var bytesSinceEvent = 0
  @exclusivity(unchecked) private var failure: XMLError?

  package init() {
    XML_SetUserData(parser, Unmanaged.passUnretained(self).toOpaque())
    XML_SetStartElementHandler(parser) { context, name, _ in
      if let name { XMLReader.from(context)?.startElement(String(cString: name)) }
    }
    XML_SetEndElementHandler(parser) { context, _ in XMLReader.from(context)?.endElement() }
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

  /// Parses the next bytes of the document, which may be split anywhere.
  ///
  /// - Parameters:
  ///   - chunk: The bytes.
  ///   - isFinal: Whether the document ends here. If so, it must be complete.
  ///   - receive: Gets each event, and must not call the reader. Its error ends the document.
  package func parse(
    _ chunk: [UInt8], isFinal: Bool = false, receive: (Event) throws(XMLError) -> Void
  ) throws(XMLError) {
    let bytes = sanitizer.sanitize(chunk, isFinal: isFinal)
    guard let count = Int32(exactly: bytes.count) else { throw .tooLong }
    bytesSinceEvent += chunk.count
    let status = withoutActuallyEscaping(receive) { receive in
      self.receive = receive
      defer { self.receive = nil }
      return XML_Parse(parser, bytes, count, isFinal ? 1 : 0)
    }
    guard status == XML_STATUS_OK else {
      let reason = XML_ErrorString(XML_GetErrorCode(parser)).map { String(cString: $0) }
      throw failure ?? .malformed(reason ?? "unknown error")
    }
    // expat buffers an unfinished tag or comment without a limit of its own.
    guard bytesSinceEvent <= Self.maximumTokenBytes else { throw .tooLong }
  }

  private static func from(_ context: UnsafeMutableRawPointer?) -> XMLReader? {
    context.map { Unmanaged<XMLReader>.fromOpaque($0).takeUnretainedValue() }
  }

  private func startElement(_ name: String) {
    path.append(name)
    if path.count > Self.maximumDepth { stop(.tooDeep) }
    if name.utf8.count > Self.maximumNameBytes { stop(.tooLong) }
    emit(.start(name))
  }

  /// expat has checked that the end tag matches.
  private func endElement() {
    if let name = path.popLast() { emit(.end(name)) }
  }

  private func appendText(_ bytes: UnsafeRawBufferPointer) {
    guard !path.isEmpty else { return stop(.malformed("text outside the root element")) }
    guard text.count + bytes.count <= Self.maximumTokenBytes else { return stop(.tooLong) }
    text.append(contentsOf: bytes.assumingMemoryBound(to: UInt8.self))
  }

  private func emit(_ tag: Event) {
    // expat can call further handlers after it was stopped.
    guard failure == nil, let receive else { return }
    bytesSinceEvent = 0
    do {
      if !text.isEmpty {
        try receive(.text(String(decoding: text, as: UTF8.self)))
        text.removeAll(keepingCapacity: true)
      }
      try receive(tag)
    } catch {
      stop(error)
    }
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
