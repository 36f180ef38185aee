import JSON

/// Translates Anthropic content, a string or an array of blocks, to chat completions parts.
struct ContentTranslator {
  let limits: RequestLimits

  /// Returns the blocks of a `content`. A string counts as one text block.
  func blocks(_ content: RequestField) throws(APIError) -> [RequestField] {
    if content.node.isArray { return try content.elements(atMost: limits.messages) }
    guard content.node.isString else { throw content.typeMismatch("a string or a list of blocks") }
    return [content]
  }

  /// Returns a block's type. A string has the type `text`.
  func type(_ block: RequestField) throws(APIError) -> String {
    block.node.isString ? "text" : try block.object().required("type").string()
  }

  /// Translates a block of a user message or tool result.
  func parts(_ block: RequestField) throws(APIError) -> [ContentPart] {
    switch try type(block) {
    case "text": try text(block).map { [.text($0)] } ?? []
    case "image": [try image(block.required("source").object())]
    case "document": try document(block)
    case "search_result": try searchResult(block)
    case let type: throw block.unsupported("a block of type '\(type)'")
    }
  }

  /// Returns the text of a block or string. Returns nil for empty text, which OpenAI rejects.
  func text(_ block: RequestField) throws(APIError) -> RawText? {
    var text = RawText()
    if block.node.isString {
      text.append(block.node)
    } else {
      text = try block.text("text")
    }
    return text.isEmpty ? nil : text
  }

  private func image(_ source: RequestField) throws(APIError) -> ContentPart {
    let type = try source.required("type")
    switch try type.string() {
    case "base64":
      let media = try mediaType(source)
      return .image(prefix: "data:\(media);base64,", try data(source, "data"))
    case "url": return .image(prefix: "", try data(source, "url"))
    default: throw type.unsupported("an image from this source")
    }
  }

  private func document(_ block: RequestField) throws(APIError) -> [ContentPart] {
    let source = try block.required("source").object()
    let title = try block.field("title")?.string()
    let type = try source.required("type")
    switch try type.string() {
    case "base64":
      let media = try mediaType(source)
      let name = title.map { $0.hasSuffix(".pdf") ? $0 : $0 + ".pdf" } ?? "document.pdf"
      return [.file(name: name, prefix: "data:\(media);base64,", try data(source, "data"))]
    case "file": return [.fileID(try data(source, "file_id"))]
    case "text": return [.text(Self.titled(title, try source.text("data")))]
    case "content":
      var parts: [ContentPart] = title.map { [.text(RawText($0))] } ?? []
      for inner in try blocks(source.required("content")) { parts += try self.parts(inner) }
      return parts
    default: throw type.unsupported("a document from this source")
    }
  }

  private func searchResult(_ block: RequestField) throws(APIError) -> [ContentPart] {
    let heading =
      "\(try block.required("title").string())\n\(try block.required("source").string())"
    var parts: [ContentPart] = [.text(RawText(heading))]
    for inner in try blocks(block.required("content")) { parts += try self.parts(inner) }
    return parts
  }

  private static func titled(_ title: String?, _ text: RawText) -> RawText {
    guard let title, !title.isEmpty else { return text }
    var titled = RawText(title + "\n")
    titled.append(text)
    return titled
  }

  /// Validates the media type, so that it cannot inject anything into the `data:` URL.
  private func mediaType(_ source: RequestField) throws(APIError) -> String {
    let field = try source.required("media_type")
    let type = try field.string()
    let isPlain = type.utf8.allSatisfy { byte in
      switch byte {
      case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
        UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "/"), UInt8(ascii: "-"),
        UInt8(ascii: "+"), UInt8(ascii: "."):
        true
      default: false
      }
    }
    guard isPlain, !type.isEmpty else { throw field.typeMismatch("a media type") }
    return type
  }

  private func data(_ source: RequestField, _ name: String) throws(APIError) -> JSONNode {
    let field = try source.required(name)
    guard field.node.isString else { throw field.typeMismatch("a string") }
    return field.node
  }
}
