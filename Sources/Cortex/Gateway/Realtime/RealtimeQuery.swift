import Core
import LLMProtocols

/// What the target of a realtime session says: which model, and what only the provider understands.
struct RealtimeQuery {
  private struct Item {
    let name: String
    /// As it was sent.
    let text: Substring
  }

  /// As the client calls it; nil for sessions that name none, such as those of transcription.
  let model: String?
  private let items: [Item]

  /// - Parameter query: without its mark.
  /// - Throws: 400 if servers could read it in different ways.
  init(_ query: String?) throws(APIError) {
    var items: [Item] = []
    var models: [String] = []
    for text in (query ?? "").split(separator: "&") {
      let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
      guard let name = PercentEncoding.decodeText(parts[0].utf8, plusIsSpace: true) else {
        throw .invalidRequest("The query is not percent-encoded UTF-8.")
      }
      items.append(Item(name: name, text: text))
      guard name == "model" else { continue }
      guard parts.count == 2,
        let value = PercentEncoding.decodeText(parts[1].utf8, plusIsSpace: true), !value.isEmpty
      else { throw .invalidRequest("The query names no model.", param: "model") }
      models.append(value)
    }
    guard models.count <= 1 else {
      throw .invalidRequest("The query names more than one model.", param: "model")
    }
    model = models.first
    self.items = items
  }

  /// The query for a provider.
  ///
  /// - Parameter name: what the provider calls the model.
  func text(model name: String?) -> String {
    items.map { item in
      guard item.name == "model", let name, name != model else { return String(item.text) }
      return "model=\(PercentEncoding.encode(name))"
    }.joined(separator: "&")
  }

  /// The query for Azure, where the model is a deployment.
  func azureText(deployment: String?, version: String) -> String {
    var texts = ["api-version=\(PercentEncoding.encode(version))"]
    if let deployment { texts.append("deployment=\(PercentEncoding.encode(deployment))") }
    for item in items where !["model", "deployment", "api-version"].contains(item.name) {
      texts.append(String(item.text))
    }
    return texts.joined(separator: "&")
  }
}
