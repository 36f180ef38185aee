import HTTPClient
import JSON
import LLMProtocols

/// What a provider says in JSON and is read as a whole before it goes on.
enum ProviderJSON {
  private static let limits = JSONDocument.Limits(bytes: 64 << 20, depth: 512, values: 1 << 22)

  /// Whether an answer is one value of JSON. `application/jsonl` and the like are none.
  static func isMeant(by response: HTTPUpstreamResponse) -> Bool {
    let field = response.header("content-type")?.lowercased() ?? ""
    let type = field.prefix { $0 != ";" && $0 != " " }
    return type == "application/json" || type == "text/json" || type.hasSuffix("+json")
  }

  /// Reads an answer that is whole as far as HTTP can tell: a provider that says nothing of its length
  /// and dies has ended it, too.
  ///
  /// - Returns: nil if it has more values, or more of them in each other, than is looked into.
  /// - Throws: status 502 if it is no JSON.
  static func read(_ bytes: [UInt8]) throws(APIError) -> JSONNode? {
    do {
      return try JSONDocument(parsing: bytes, limits: limits).root
    } catch {
      switch error.kind {
      case .tooDeep, .tooManyValues, .tooLong: return nil
      default: throw .badGateway("The provider's answer is not whole, or no JSON.")
      }
    }
  }

  /// The value with the name of a model that the client knows; nil: it has none.
  static func renamed(_ root: JSONNode, _ model: String) -> [UInt8]? {
    guard root.isObject, root.member("model") != nil else { return nil }
    var edits = JSONObjectEdits(root)
    edits.set("model", to: model)
    return try? edits.applied()
  }
}
