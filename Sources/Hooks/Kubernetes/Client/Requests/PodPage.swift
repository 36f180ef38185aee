import JSON

/// A part of a list of Pods.
struct PodPage {
  let pods: [JSONNode]
  /// Of the list as a whole: a watch goes on from here.
  let resourceVersion: String
  /// Asks for the next part; nil: this is the last.
  let next: String?

  static let limits = JSONDocument.Limits(bytes: 32 << 20, depth: 64, values: 4 << 20)

  init(parsing bytes: [UInt8]) throws(KubernetesError) {
    do throws(JSONError) {
      let root = try JSONDocument(parsing: bytes, limits: Self.limits).root
      guard let version = try root.field("metadata", "resourceVersion")?.string, !version.isEmpty
      else { throw JSONError(.unexpectedEnd, at: 0) }
      resourceVersion = version
      let next = try root.field("metadata", "continue")?.string
      self.next = next?.isEmpty == false ? next : nil
      pods = try root.field("items")?.elements ?? []
    } catch {
      throw KubernetesError(.malformed, "the answer is no list of Pods: \(error)")
    }
  }
}

extension KubernetesClient {
  /// Reads a list page by page. Without a resource version it is a consistent one: of what is there
  /// now, not of what some cache holds (https://kubernetes.io/docs/reference/using-api/api-concepts).
  ///
  /// - Parameter receive: is given each Pod as JSON.
  /// - Returns: the version of the list.
  func list(
    _ selection: PodSelection, _ receive: (JSONNode) async throws(KubernetesError) -> Void
  ) async throws(KubernetesError) -> String {
    var size = Self.pageSize
    var next: String?
    while true {
      let target =
        next.map { selection.target(("limit", String(size)), ("continue", $0)) }
        ?? selection.target(("limit", String(size)))
      let page: PodPage
      do throws(KubernetesError) {
        page = try PodPage(parsing: await perform(Request(target: target, limit: Self.pageBytes)))
      } catch {
        guard error.kind == .tooLarge, size > 1 else { throw error }
        // Pods may have a MiB each. A smaller page goes on where the last one ended.
        size = max(1, size / 8)
        continue
      }
      for pod in page.pods { try await receive(pod) }
      guard let more = page.next else { return page.resourceVersion }
      next = more
    }
  }

  /// Some 10 KB each, and about as much again to read them.
  private static let pageSize = 100
  private static let pageBytes = 8 << 20
}
