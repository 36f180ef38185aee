import JSON
import LLMProtocols
import Providers

/// The models that clients can request from all providers together, under the clients' names.
struct MergedModelList {
  /// In the order of the providers. The first provider of a name describes it.
  private(set) var models: [ModelList.Model] = []
  private var names: Set<String> = []

  /// Adds the models that a provider lists, and those that its configuration names.
  mutating func add(_ listed: [ModelList.Model], of upstream: Provider, client: ModelClient) {
    let provider = upstream.configuration
    let exactNames = provider.models.map(\.text).filter { !$0.hasSuffix("*") }
    let entries = Dictionary(listed.map { ($0.id, $0) }) { first, _ in first }
    for name in listed.map(\.id) + provider.modelNames.keys.sorted() + exactNames
    where provider.serves(name) && names.insert(name).inserted {
      let entry = entries[provider.modelNames[name] ?? name]
      var model =
        entry?.renamed(to: name) ?? ModelList.Model(id: name, created: 0, owner: provider.name)
      model.limits = client.limits(of: model, at: upstream)
      models.append(model)
    }
  }

  /// Encodes a list in OpenAI's format.
  static func encoded(_ models: [ModelList.Model]) -> [UInt8] {
    var writer = JSONWriter(reserving: 32 + models.count * 128)
    writer.object { list in
      list.field("object", "list")
      list.array("data") { data in
        for model in models { data.raw(model.openAIEntry) }
      }
    }
    return writer.bytes
  }
}
