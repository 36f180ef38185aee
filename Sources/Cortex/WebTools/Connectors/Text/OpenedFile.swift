import Agent

/// A file that a service has sent.
struct OpenedFile {
  /// For people: its name and where it is.
  let name: String
  let bytes: [UInt8]
  let isCut: Bool

  init(_ name: String, _ response: WebResponse) {
    self.name = name
    bytes = response.body
    isCut = response.isCut
  }

  /// - Throws: ``ToolFailure`` if it is nothing that a model can take.
  func result(lines: LineRange? = nil) throws(ToolFailure) -> ToolResult {
    switch FileContents(bytes, isCut: isCut) {
    case .text(let text): return ToolResult(self.text(text, lines))
    case .picture(let picture):
      return ToolResult("\(name) is this picture.", pictures: [picture])
    case .pdf:
      var result = ToolResult("\(name):\n\n")
      result.pdf = bytes
      return result
    case .other:
      let size = isCut ? "more than \(sizeText(bytes.count))" : sizeText(bytes.count)
      throw ToolFailure("\(name) is neither text nor a picture that can be shown (\(size)).")
    }
  }

  private func text(_ text: String, _ range: LineRange?) -> String {
    let note = isCut ? "\n[cut: only the first \(sizeText(bytes.count)) were read]" : ""
    guard let range else {
      let shown = text.cut(to: FileContents.maximumText)
      return "\(name):\n\n\(shown)" + note
    }
    let (part, total) = range.part(of: text)
    guard !part.isEmpty || range.lines.lowerBound <= total else {
      return "\(name) has no line \(range.lines.lowerBound), only \(total).\(note)"
    }
    let last = min(range.lines.upperBound, total)
    return """
      \(name), lines \(range.lines.lowerBound) to \(last) of \(total) (without its #… the address \
      gives all):

      \(part.cut(to: FileContents.maximumText))
      """ + note
  }
}
