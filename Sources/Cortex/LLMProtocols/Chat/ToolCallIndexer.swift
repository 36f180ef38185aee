import JSON

/// Determines which tool call a delta (a fragment in a chat completions stream) belongs to.
///
/// OpenAI numbers calls with `index`, and sends the ID and name only in the first delta. Compatible
/// servers may omit the index, use one index for all calls, send a new ID in every delta, or send
/// no ID at all.
struct ToolCallIndexer: Sendable {
  private struct Call: Sendable {
    let index: Int?
    var id: String
    /// Tracked only while there is no ID.
    var arguments = JSONObjectScanner()
  }

  private var calls: [Call] = []
  private var last: Int?

  /// Returns the call's number, counting from 0 in order of appearance.
  mutating func number(of delta: JSONNode) -> Int {
    let id = delta.member("id")?.string ?? ""
    let position = position(of: delta, id: id)
    if let position {
      if calls[position].id.isEmpty { calls[position].id = id }
    } else {
      calls.append(Call(index: delta.nonNullMember("index")?.integer, id: id))
    }
    let number = position ?? calls.count - 1
    if calls[number].id.isEmpty {
      calls[number].arguments.add(PartQueue.arguments(of: delta).decoded.utf8)
    }
    last = number
    return number
  }

  /// Returns nil if the delta starts a new call.
  private func position(of delta: JSONNode, id: String) -> Int? {
    let index = delta.nonNullMember("index")?.integer
    if index == nil, !id.isEmpty { return calls.firstIndex { $0.id == id } }
    guard let position = index == nil ? last : calls.lastIndex(where: { $0.index == index })
    else { return nil }
    guard delta.member("function")?.member("name")?.rawContents.isEmpty == false else {
      return position
    }
    let current = calls[position]
    let startsNewCall =
      current.id.isEmpty ? current.arguments.isComplete : !id.isEmpty && current.id != id
    return startsNewCall ? nil : position
  }
}
