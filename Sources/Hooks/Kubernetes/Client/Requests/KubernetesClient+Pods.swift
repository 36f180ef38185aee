import JSON
import NIOHTTP1

extension KubernetesClient {
  /// Whether there is a Pod like this now, whatever caches hold.
  package func hasPod(_ selection: PodSelection) async throws(KubernetesError) -> Bool {
    let body = try await perform(
      Request(
        target: selection.target(("limit", "1")),
        accept: "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json",
        limit: 8 << 20, timeout: .seconds(10)))
    return try !PodPage(parsing: body).pods.isEmpty
  }

  /// Whether this very Pod is there now: not another one of its name.
  package func hasPod(_ pod: PodReference) async throws(KubernetesError) -> Bool {
    try await object(
      pod, accept: "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json")
      != nil
  }

  /// This very Pod as it is now, whatever caches hold; nil: it is gone, or another has its name.
  package func pod(_ pod: PodReference) async throws(KubernetesError) -> KubernetesPod? {
    guard let object = try await object(pod, accept: "application/json") else { return nil }
    do throws(JSONError) {
      return try KubernetesPod(object)
    } catch {
      throw KubernetesError(.malformed, "a Pod cannot be read: \(error)")
    }
  }

  private func object(
    _ pod: PodReference, accept: String
  ) async throws(KubernetesError) -> JSONNode? {
    do throws(KubernetesError) {
      let body = try await perform(
        Request(
          target: PodSelection.path(pod.namespace, pod: pod.name), accept: accept, limit: 8 << 20,
          timeout: .seconds(5)))
      guard let root = try? JSONDocument(parsing: body).root,
        let uid = (try? root.field("metadata", "uid"))?.string
      else { throw KubernetesError(.malformed, "the answer is no Pod") }
      return uid == pod.uid ? root : nil
    } catch {
      if error.kind == .notFound { return nil }
      throw error
    }
  }

  /// Deletes exactly this Pod, in good order.
  ///
  /// - Parameter version: its `resourceVersion`, if only the Pod as it was then is meant.
  /// - Returns: false if it was gone, or has changed since, or another has its name.
  package func delete(
    _ pod: PodReference, version: String? = nil
  ) async throws(KubernetesError) -> Bool {
    var options = JSONWriter()
    options.object {
      $0.field("apiVersion", "v1")
      $0.field("kind", "DeleteOptions")
      $0.object("preconditions") {
        $0.field("uid", pod.uid)
        if let version { $0.field("resourceVersion", version) }
      }
    }
    do throws(KubernetesError) {
      _ = try await perform(
        Request(
          method: .DELETE, target: PodSelection.path(pod.namespace, pod: pod.name),
          body: options.bytes, limit: 8 << 20, timeout: .seconds(10)))
      return true
    } catch {
      if error.kind == .notFound || error.kind == .conflict { return false }
      throw error
    }
  }
}
