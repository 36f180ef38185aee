import Agent

/// A file downloaded from GitHub, Slack or Google Drive, to be returned to the model as a tool
/// result.
struct DownloadedFile {
  /// The file's name and location, for display.
  let name: String
  let bytes: [UInt8]
  let isTruncated: Bool

  init(_ name: String, _ response: WebResponse) {
    self.name = name
    bytes = response.body
    isTruncated = response.isTruncated
  }

  /// Throws unless the file is text, a supported image or a PDF.
  func result(lines: LineRange? = nil) throws(ToolError) -> ToolResult {
    switch FileContents(bytes, isTruncated: isTruncated) {
    case .text(let text): return ToolResult(self.text(text, lines))
    case .image(let image):
      return ToolResult("\(name) is this image.", images: [image])
    case .pdf:
      var result = ToolResult("\(name):\n\n")
      result.pdf = bytes
      return result
    case .other:
      let size = isTruncated ? "more than \(formatSize(bytes.count))" : formatSize(bytes.count)
      throw ToolError("\(name) is neither text nor a supported image (\(size)).")
    }
  }

  private func text(_ text: String, _ range: LineRange?) -> String {
    let note = isTruncated ? "\n[cut: only the first \(formatSize(bytes.count)) were read]" : ""
    guard let range else { return "\(name):\n\n\(text)" + note }
    let (selected, total) = range.selectLines(from: text)
    guard !selected.isEmpty || range.lines.lowerBound <= total else {
      return "\(name) has no line \(range.lines.lowerBound), only \(total).\(note)"
    }
    let last = min(range.lines.upperBound, total)
    return """
      \(name), lines \(range.lines.lowerBound) to \(last) of \(total) (omit the #fragment \
      to read the whole file):

      \(selected)
      """ + note
  }
}
