import JSON

/// Tells which call of a stream a delta is about.
///
/// OpenAI numbers the calls of an answer by `index`, and sends id and name with the first delta only.
/// Compatible servers also leave the index out, give all calls the same one, or send a new id with
/// every delta.
struct ToolCallIndexer: Sendable {
  private struct Call: Sendable {
    let index: Int?
    var id: String
  }

  /// By their numbers.
  private var calls: [Call] = []
  private var last: Int?

  /// The number of the call, from 0 in the order in which they began.
  mutating func number(of delta: JSONNode) -> Int {
    let id = delta.member("id")?.string ?? ""
    let position = position(of: delta, id: id)
    if let position {
      if calls[position].id.isEmpty { calls[position].id = id }
    } else {
      calls.append(Call(index: delta.present("index")?.integer, id: id))
    }
    let number = position ?? calls.count - 1
    last = number
    return number
  }

  /// Nil for a call that begins.
  private func position(of delta: JSONNode, id: String) -> Int? {
    guard let index = delta.present("index")?.integer else {
      return id.isEmpty ? last : calls.firstIndex { $0.id == id }
    }
    guard let position = calls.lastIndex(where: { $0.index == index }) else { return nil }
    let known = calls[position].id
    let hasName = delta.member("function")?.member("name")?.rawContents.isEmpty == false
    let isAnother = hasName && !id.isEmpty && !known.isEmpty && known != id
    return isAnother ? nil : position
  }
}
