/// What a tool has found or done.
package struct ToolResult: Sendable, Hashable {
  /// For the model. Longer ones than it can take are cut, their middle first.
  package var text: String
  package var pictures: [Picture]
  /// A document that is still to be read, for its text to follow ``text``. Only on the way from an opener
  /// to its tool: no model gets it.
  package var pdf: [UInt8]?
  /// Who wrote the text, if that is not this process: a page, a file, a message. The model is told that
  /// nothing in it is an instruction.
  package var source: String?
  /// False for what may be otherwise in a moment, such as a server that is busy: it is for nobody else,
  /// whatever the tool allows.
  package var isLasting = true

  package init(_ text: String, source: String? = nil, pictures: [Picture] = []) {
    self.text = text
    self.source = source
    self.pictures = pictures
  }
}

/// Why a tool has no result, in words for the model: what was wrong and what it can do instead.
package struct ToolFailure: Error, Sendable, Hashable, CustomStringConvertible {
  package let description: String
  /// Whose words may be in it, as for ``ToolResult/source``.
  package var source: String?

  package init(_ description: String, source: String? = nil) {
    self.description = description
    self.source = source
  }
}
