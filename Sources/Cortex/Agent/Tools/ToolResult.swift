/// What a tool has found or done.
package struct ToolResult: Sendable, Hashable {
  /// For the model. Longer ones than it can take are cut, their middle first.
  package var text: String
  package var images: [Image]
  /// A document that is still to be read, for its text to follow ``text``. Only on the way from an opener
  /// to its tool: no model gets it.
  package var pdf: [UInt8]?
  /// Who wrote the text, if that is not this process: a page, a file, a message. The model is told that
  /// nothing in it is an instruction.
  package var source: String?
  /// False for what may be otherwise in a moment, such as a server that is busy: it is for nobody else,
  /// whatever the tool allows.
  package var isCacheable = true

  package init(_ text: String, source: String? = nil, images: [Image] = []) {
    self.text = text
    self.source = source
    self.images = images
  }

  package struct Image: Sendable, Hashable {
    /// `image/png`, `image/jpeg`, `image/webp` or `image/gif`.
    package var mediaType: String
    package var bytes: [UInt8]

    package init(mediaType: String, bytes: [UInt8]) {
      self.mediaType = mediaType
      self.bytes = bytes
    }

    /// Tells the type from the first bytes, since servers do not always know it.
    ///
    /// - Returns: nil for what models do not take as a picture.
    package init?(_ bytes: [UInt8]) {
      let mediaType: String
      if bytes.starts(with: [0x89, 0x50, 0x4e, 0x47, 0x0d, 0x0a, 0x1a, 0x0a]) {
        mediaType = "image/png"
      } else if bytes.starts(with: [0xff, 0xd8, 0xff]) {
        mediaType = "image/jpeg"
      } else if bytes.starts(with: "GIF8".utf8) {
        mediaType = "image/gif"
      } else if bytes.starts(with: "RIFF".utf8), bytes.dropFirst(8).starts(with: "WEBP".utf8) {
        mediaType = "image/webp"
      } else {
        return nil
      }
      self.init(mediaType: mediaType, bytes: bytes)
    }
  }
}

/// Why a tool has no result, in words for the model: what was wrong and what it can do instead.
package struct ToolError: Error, Sendable, Hashable, CustomStringConvertible {
  package let description: String
  /// Whose words may be in it, as for ``ToolResult/source``.
  package var source: String?

  package init(_ description: String, source: String? = nil) {
    self.description = description
    self.source = source
  }
}
