extension ToolResult {
  package struct Picture: Sendable, Hashable {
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
