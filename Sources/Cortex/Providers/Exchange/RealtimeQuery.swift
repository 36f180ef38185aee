import Core
package import LLMProtocols

/// The query string of `GET /v1/realtime`: the model, and parameters that are only forwarded.
package struct RealtimeQuery {
  /// The client's name for the model. Some sessions, such as transcriptions, name none.
  package let model: String?
  /// The decoded name and the original text of each item.
  private let items: [(name: String, text: String)]

  /// - Parameter query: The query string without its `?`.
  /// - Throws: Status 400 if a provider could read a different model from it than the gateway does.
  package init(_ query: String?) throws(APIError) {
    var items: [(name: String, text: String)] = []
    var models: [String] = []
    for item in QueryItem.split(query) {
      let name = try QueryItem.decode(item.name)
      items.append((name, String(item.text)))
      guard name == "model" else { continue }
      guard let value = try? QueryItem.decode(item.value), !value.isEmpty else {
        throw .invalidRequest("The query names no model.", param: "model")
      }
      models.append(value)
    }
    guard models.count <= 1 else {
      throw .invalidRequest("The query names more than one model.", param: "model")
    }
    model = models.first
    self.items = items
  }

  /// The query string for a provider, given that provider's name for the model.
  func text(model name: String?) -> String {
    items.map { item in
      guard item.name == "model", let name, name != model else { return item.text }
      return "model=\(PercentEncoding.encode(name))"
    }.joined(separator: "&")
  }

  /// The query string for Azure, where a deployment takes the place of the model.
  func azureText(deployment: String?, version: String) -> String {
    var texts = ["api-version=\(PercentEncoding.encode(version))"]
    if let deployment { texts.append("deployment=\(PercentEncoding.encode(deployment))") }
    texts += items.filter { !["model", "deployment", "api-version"].contains($0.name) }.map(\.text)
    return texts.joined(separator: "&")
  }
}
