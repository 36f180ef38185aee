import Core

/// The untrusted content of a response, as text for a language model.
///
/// A PDF becomes the text of its pages, and plain text is unchanged. HTML is reduced to its text,
/// headings and links, as a fallback for ``AgentBrowser``.
package struct ReadablePage: Sendable, Hashable {
  package struct Options: Sendable, Hashable {
    /// The size limit of the text in UTF-8. The end is truncated.
    package var maximumBytes = 16 << 20
    /// The URL's fragment, which may name an HTML element.
    package var fragment: String?

    package init() {}
  }

  /// The title on one line, or an empty string.
  package let title: String
  package let text: String
  /// Sentences that tell the model what was omitted.
  package let notes: [String]
  /// The byte offset in ``text`` of the element that ``Options/fragment`` names.
  package private(set) var section: Int?

  /// Extracts the text in time and memory proportional to the response's size.
  package init(_ response: WebResponse, _ options: Options = .init()) async throws(ExtractionError)
  {
    var notes: [String] = []
    let contentType = response.header("content-type") ?? ""
    switch ContentKind(response) {
    case .html:
      let html = try TextDecoding.decode(response.body, contentType: contentType, isMarkup: true)
      let page = HTMLPage(html, at: response.address, options)
      title = page.title
      text = String(String(decoding: page.text, as: UTF8.self).prefix(bytes: options.maximumBytes))
      if page.text.count > options.maximumBytes { notes = ["Cut: there is more text."] }
      if page.text.isEmpty { notes = ["The page has no text. Its scripts were not run."] }
      if let offset = page.section, offset < text.utf8.count { section = offset }
    case .text:
      let isMarkup = response.mediaType.hasSuffix("xml")
      let all = try TextDecoding.decode(response.body, contentType: contentType, isMarkup: isMarkup)
      title = ""
      (text, notes) = Self.truncate(all, to: options.maximumBytes)
    case .pdf:
      title = ""
      let output = try await PDFToText.run(response.body, limit: options.maximumBytes)
      let all = PDFPages.text(output)
      text = String(all.prefix(bytes: options.maximumBytes))
      if output.count > options.maximumBytes { notes = ["Cut: there is more text."] }
      if text.isEmpty { notes = ["This PDF has no text: its pages may be images."] }
    case .other:
      title = ""
      let type = response.mediaType.isEmpty ? "unknown type" : response.mediaType
      let size = (response.isTruncated ? "more than " : "") + "\(response.body.count) bytes"
      text = "[no text: \(type.prefix(100)), \(size)]"
      self.notes = []
      return
    }
    if response.isTruncated {
      notes.append("Only the first \(response.body.count) bytes of the response were read.")
    }
    self.notes = notes
  }

  private static func truncate(_ text: [UInt8], to limit: Int) -> (String, [String]) {
    // A UTF-8 sequence has at most four bytes.
    let start = String(decoding: text.prefix(limit + 4), as: UTF8.self).prefix(bytes: limit)
    let rest = text.count - start.utf8.count
    return (String(start), rest > 0 ? ["Cut: \(rest) more bytes of text follow."] : [])
  }
}

/// A failure to extract text. The description may be shown to the model.
package struct ExtractionError: Error, Sendable, Hashable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// A required program or iconv encoding is not installed.
    case missingProgram
    /// The document is damaged or protected.
    case unreadable
    case timedOut
    case cancelled
  }

  package let kind: Kind
  package let description: String

  package init(_ kind: Kind, _ description: String) {
    self.kind = kind
    self.description = description
  }
}
