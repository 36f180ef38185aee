import JSON

/// The JSON parser, writer and editor agree with each other and with the standard library's UTF-8.
enum JSONTarget {
  static func run(_ input: [UInt8]) throws -> Bool {
    let text = String(decoding: input, as: UTF8.self)
    let reread = try JSONValue(parsing: JSONValue.string(text).encoded).string ?? ""
    try require(reread.utf8.elementsEqual(text.utf8), "any text survives as a string")

    guard let document = try? JSONDocument(parsing: input) else { return false }
    try require(input.isUTF8, "a document is UTF-8")
    // This refuses duplicate keys.
    guard let value = try? JSONValue(document.root) else { return true }
    try require(try JSONValue(parsing: value.encoded) == value, "a value survives encoding")
    try require(
      try JSONValue(JSONDocument(encoding: value).root) == value, "a value survives as a document")
    if let first = document.root.members.first { try edit(document.root, removing: first.key) }
    return true
  }

  private static func edit(_ object: JSONNode, removing key: String) throws {
    var edits = JSONObjectEdits(object)
    edits.remove(key)
    edits.set("model", to: "new")
    let edited = try JSONValue(parsing: edits.applied())
    try require(edited["model"] == "new" && (key == "model" || edited[key] == nil), "edits apply")
    try require(
      try JSONValue(edits.appliedAsDocument().root) == edited, "both ways to apply edits agree")
  }
}
