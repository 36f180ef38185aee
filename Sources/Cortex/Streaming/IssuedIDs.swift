import JSON
import LLMProtocols
import Providers

/// Finds the IDs of stored objects in one response, so that they are recorded before the client has
/// them. Confined to the request's task.
///
/// It reads only fields that the provider writes. In any other, a client or a model could repeat
/// the ID of another user.
package final class IssuedIDs {
  /// The fields whose `id` counts if the response is stored.
  private static let items: Set<String> = ["response", "item", "output"]
  /// Those whose `id` always counts.
  private static let objects: Set<String> = ["container", "audio"]
  private static let containers = items.union(objects).union([
    "content", "content_block", "part", "annotations", "annotation", "message", "delta", "choices",
    "environment",
  ])
  /// Text that JSON must have for an ID other than those of `items`.
  private static let hints = ["file_id", "container", #"audio""#]

  private let isStored: Bool
  private let includesReasoning: Bool
  private let record: ([String]) async -> Void
  private var seen: Set<String> = []
  private var unsaved: [String] = []

  /// - Parameters:
  ///   - isStored: Whether the provider stores the response itself and its items, and not only the
  ///     files that it generates.
  ///   - includesReasoning: Whether encrypted reasoning counts as an object.
  ///   - record: Gets each ID once.
  package init(isStored: Bool, includesReasoning: Bool, record: @escaping ([String]) async -> Void)
  {
    self.isStored = isStored
    self.includesReasoning = includesReasoning
    self.record = record
  }

  /// Whether ``save()`` has something to do.
  var needsSaving: Bool { !unsaved.isEmpty }

  /// Notes the IDs in a whole response or in one event.
  package func scan(_ data: [UInt8]) {
    // Most events have none, and are not parsed again.
    guard
      (isStored && data.contains(text: #""id""#))
        || (includesReasoning && data.contains(text: "encrypted_content"))
        || Self.hints.contains(where: data.contains(text:)),
      let root = try? ProviderJSON.parse(data)
    else { return }
    visit(root, hasID: isStored)
  }

  /// Records the IDs that are new.
  package func save() async {
    if needsSaving { await record(exchange(&unsaved, with: [])) }
  }

  private func visit(_ node: JSONNode, hasID: Bool) {
    for element in node.elements { visit(element, hasID: hasID) }
    for (key, value) in node.members {
      if key == "file_id" || key == "container_id" || (key == "id" && hasID) {
        if let id = value.string, !id.isEmpty, seen.insert(id).inserted { unsaved.append(id) }
      } else if key == "encrypted_content", includesReasoning {
        if let id = ObjectID.name(ofEncrypted: value), seen.insert(id).inserted {
          unsaved.append(id)
        }
      } else if Self.containers.contains(key) {
        visit(value, hasID: Self.objects.contains(key) || (isStored && Self.items.contains(key)))
      }
    }
  }
}
