import Core

/// What a server has sent, as text that a language model reads well.
///
/// Pages are close to Markdown, as a browser's are (`AccessibleText`): headings, lists, rows of tables,
/// `[text](address)`, `[textbox "Name"]`, `[image "A cat"]`. PDF becomes the text of its pages; other
/// texts are as they were. It is what strangers say, and not to be trusted.
package struct ReadablePage: Sendable, Hashable {
  package struct Options: Sendable, Hashable {
    /// Of the text, in UTF-8. Its beginning is kept.
    package var maximumBytes = 100_000
    /// Whether menus, footers and the like are left out where the page says what its main part is, and
    /// most of the text is in that.
    package var prefersMainContent = true

    package init() {}
  }

  /// Where it came from, after all redirects.
  package let address: WebAddress
  /// On one line; empty if it has none.
  package let title: String
  package let text: String
  /// What is not in the text, in sentences for its reader.
  package let notes: [String]

  /// Takes time and memory in proportion to the answer's size, whatever is in it.
  ///
  /// - Throws: ``ExtractionError`` if there is text that cannot be read.
  package init(
    _ response: WebResponse, _ options: Options = .init(), pdf: PDFToText = .init()
  ) async throws(ExtractionError) {
    address = response.address
    var notes: [String] = []
    let contentType = response.header("content-type") ?? ""
    switch ContentKind(response) {
    case .html(let isXML):
      let decoding = TextDecoding(response.body, contentType: contentType, isMarkup: true)
      let page = HTMLPage(try decoding.decode(response.body), isXML: isXML, at: address, options)
      title = page.title
      text = page.text
      notes = page.notes
    case .text:
      let isMarkup = response.mediaType.hasSuffix("xml")
      let decoding = TextDecoding(response.body, contentType: contentType, isMarkup: isMarkup)
      title = ""
      (text, notes) = Self.cut(try decoding.decode(response.body), to: options.maximumBytes)
    case .pdf:
      title = ""
      let output = try await pdf.run(response.body, limit: options.maximumBytes)
      let all = PDFPages.text(output)
      text = String(all.prefix(bytes: options.maximumBytes))
      if output.count > options.maximumBytes { notes = ["Cut: there is more text."] }
      if text.isEmpty { notes = ["No text is in this PDF: its pages may be pictures."] }
    case .other:
      title = ""
      let type = response.mediaType.isEmpty ? "of no known type" : response.mediaType
      let size = (response.isTruncated ? "more than " : "") + "\(response.body.count) bytes"
      text = "[no text: \(type.prefix(100)), \(size)]"
      self.notes = []
      return
    }
    if response.isTruncated {
      notes.append("Only the first \(response.body.count) bytes of the answer were read.")
    }
    self.notes = notes
  }

  private static func cut(_ text: [UInt8], to limit: Int) -> (String, [String]) {
    // A character has four bytes at most.
    let start = String(decoding: text.prefix(limit + 4), as: UTF8.self).prefix(bytes: limit)
    let rest = text.count - start.utf8.count
    return (String(start), rest > 0 ? ["Cut: \(rest) more bytes of text follow."] : [])
  }
}

/// Why something that a server sent has no text, in words for whoever wants to read it.
package struct ExtractionError: Error, Sendable, Hashable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// Something that this machine lacks.
    case missingProgram
    /// It is broken, or locked by a password.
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
