import FoundationEssentials
import JSON
import LLMProtocols

/// One page of the model list in Anthropic's format, newest first.
struct ModelsPage {
  private let models: ArraySlice<ModelList.Model>
  /// Whether more models follow in the direction of paging.
  let hasMore: Bool

  /// - Throws: Status 400 if the query refers to a model that is not in the list.
  init(_ all: [ModelList.Model], _ query: ModelsQuery) throws(APIError) {
    var seen: Set<String> = []
    let unique = all.filter { seen.insert($0.id).inserted }
    // The sort is stable, so models of the same age keep their order.
    let sorted = unique.sorted { ($0.created ?? 0) > ($1.created ?? 0) }
    func position(_ id: String, _ name: String) throws(APIError) -> Int {
      guard let position = sorted.firstIndex(where: { $0.id == id }) else {
        throw .invalidRequest("\(name) is not a model in the list.", param: name)
      }
      return position
    }
    if let before = query.before {
      let end = try position(before, "before_id")
      let rest = sorted[..<end]
      models = rest.suffix(query.limit)
      hasMore = models.count < rest.count
    } else {
      var start = 0
      if let after = query.after { start = try position(after, "after_id") + 1 }
      let rest = sorted[start...]
      models = rest.prefix(query.limit)
      hasMore = models.count < rest.count
    }
  }

  var encoded: [UInt8] {
    var writer = JSONWriter(reserving: 96 + models.count * 160)
    writer.object { page in
      page.array("data") { data in
        for model in models { Self.write(model, to: &data) }
      }
      page.field("has_more", hasMore)
      page.optionalField("first_id", models.first?.id)
      page.optionalField("last_id", models.last?.id)
    }
    return writer.bytes
  }

  /// Encodes the response to a request for a single model.
  static func encoded(_ model: ModelList.Model) -> [UInt8] {
    var writer = JSONWriter(reserving: 192)
    write(model, to: &writer)
    return writer.bytes
  }

  private static func write(_ model: ModelList.Model, to writer: inout JSONWriter) {
    if let entry = model.anthropicEntry { return writer.raw(entry) }
    // Anthropic uses the epoch for an unknown release date. The upper bound is the year 9999.
    let created = min(max(model.created ?? 0, 0), 253_402_300_799)
    let date = Date(timeIntervalSince1970: Double(created))
    writer.object { entry in
      entry.field("type", "model")
      entry.field("id", model.id)
      entry.field("display_name", model.id)
      entry.field(
        "created_at", Date.ISO8601FormatStyle(includingFractionalSeconds: true).format(date))
      entry.field("lifecycle", "active")
      if let input = model.limits.input { entry.field("max_input_tokens", input) }
      if let output = model.limits.output { entry.field("max_tokens", output) }
    }
  }
}
