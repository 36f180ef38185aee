import Core
import JSON

/// How far a server is with a request
/// (https://modelcontextprotocol.io/specification/2025-11-25/basic/utilities/progress).
struct Progress: Sendable {
  /// In a few words, for people.
  let text: String

  /// - Returns: nil if it is about another request, or says nothing.
  init?(_ params: JSONNode, of id: Int) {
    guard let token = try? params.field("progressToken"),
      token.integer == id || token.string == String(id)
    else { return nil }
    if let message = try? params.field("message")?.string, !message.isEmpty {
      text = message.oneLine(to: 200)
      return
    }
    guard let done = try? params.field("progress")?.number, done.utf8.count <= 20 else {
      return nil
    }
    if let total = try? params.field("total")?.number, total.utf8.count <= 20 {
      text = "\(done) of \(total)"
    } else {
      text = done
    }
  }
}
