package import JSON
package import LLMProtocols

/// Parses the JSON body of a buffered provider response.
package enum ProviderJSON {
  private static let limits = JSONDocument.Limits(bytes: 64 << 20, depth: 512, values: 1 << 22)

  /// Parsing also detects truncation, which HTTP cannot if the response has no declared length.
  ///
  /// - Returns: `nil` if the document exceeds the parser's limits.
  /// - Throws: Status 502 if it is not valid JSON.
  package static func parse(_ bytes: [UInt8]) throws(APIError) -> JSONNode? {
    do {
      return try JSONDocument(parsing: bytes, limits: limits).root
    } catch {
      switch error.kind {
      case .tooDeep, .tooManyValues, .tooLong: return nil
      default: throw .badGateway("The provider's response is truncated or not JSON.")
      }
    }
  }

  /// Returns the error that a provider has sent with status 200 in place of any output.
  package static func error(in root: JSONNode) -> ErrorObject? {
    hasOutput(root) ? nil : ErrorObject(root)
  }

  package static func hasOutput(_ root: JSONNode) -> Bool {
    ["choices", "output", "content", "data"].contains { root.member($0)?.elementCount ?? 0 > 0 }
  }
}
