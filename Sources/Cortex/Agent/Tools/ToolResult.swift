/// The output of a tool.
package struct ToolResult: Sendable, Hashable {
  /// The text for the model. If it is too long, its middle is removed.
  package var text: String
  /// A short title or note that precedes whichever part of ``text`` the model receives.
  package var preamble = ""
  /// The byte offset in ``text`` of the section that the call asked for, if the tool is paged.
  package var section: Int?
  package var images: [Image]
  /// A PDF whose text is still to be appended to ``text``. Connectors use this to pass a document
  /// to the `open_url` tool; the model never receives it.
  package var pdf: [UInt8]?
  /// The origin of untrusted text, such as a URL. If set, the text is delimited and the model is
  /// told not to follow instructions in it.
  package var source: String?
  /// False keeps a transient result out of the cache, even if the tool is cacheable.
  package var isCacheable = true

  package init(_ text: String, source: String? = nil, images: [Image] = []) {
    self.text = text
    self.source = source
    self.images = images
  }

  /// An encoded image for the model.
  package struct Image: Sendable, Hashable {
    /// `image/png`, `image/jpeg`, `image/webp` or `image/gif`.
    package var mediaType: String
    package var bytes: [UInt8]

    package init(mediaType: String, bytes: [UInt8]) {
      self.mediaType = mediaType
      self.bytes = bytes
    }

    /// Detects the format from the magic number. Returns nil for formats that models do not accept.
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

/// A tool failure. The description tells the model what went wrong and what to try instead.
package struct ToolError: Error, Sendable, Hashable, CustomStringConvertible {
  package let description: String
  /// The origin of any untrusted text in the description. See ``ToolResult/source``.
  package var source: String?

  package init(_ description: String, source: String? = nil) {
    self.description = description
    self.source = source
  }
}
