import Core
import JSON

/// What a server and this client have agreed on.
struct MCPSession: Sendable {
  /// Revisions of the protocol that begin with a handshake, the one that is proposed first.
  static let revisions = ["2025-11-25", "2025-06-18", "2025-03-26", "2024-11-05"]

  /// Of this client, from 1: which one it is.
  let number: Int
  let revision: String
  /// Given by servers that remember something between requests.
  let id: String?
  /// Where the server was found, after redirects.
  let address: WebAddress
  let offersTools: Bool

  /// Reads the answer to `initialize`.
  ///
  /// - Returns: in words what is wrong with it, if something is.
  static func read(
    _ answer: MCPAnswer, number: Int, address: WebAddress
  ) throws(JSONError) -> Result<MCPSession, Fault> {
    guard let revision = try answer.result.field("protocolVersion")?.string else {
      return .failure(Fault("does not say which revision of the protocol it speaks"))
    }
    guard revisions.contains(revision) else {
      return .failure(
        Fault(
          "speaks revision \(revision.oneLine(to: 20)) of the protocol; this client knows "
            + revisions.joined(separator: ", ")))
    }
    if let id = answer.sessionID, !isAllowed(id) {
      return .failure(Fault("gives its session an id that is no visible ASCII"))
    }
    return .success(
      MCPSession(
        number: number, revision: revision, id: answer.sessionID, address: address,
        offersTools: try answer.result.field("capabilities", "tools")?.isObject ?? false))
  }

  struct Fault: Error {
    let message: String
    init(_ message: String) { self.message = message }
  }

  private static func isAllowed(_ id: String) -> Bool {
    (1...4096).contains(id.utf8.count) && id.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7f }
  }
}

/// The result of a request.
struct MCPAnswer: Sendable {
  let result: JSONNode
  /// From the head of the answer.
  let sessionID: String?
}
