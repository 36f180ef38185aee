import AsyncHTTPClient
import JSON
import LocalServers
import NIOCore
import NIOHTTP1
import NIOSSL

/// Stores admitted Pods in a real API server, so that their sidecars get tokens that a webhook can
/// review.
struct PodRegistry: Sendable {
  /// Carries a stored Pod's token from admission to the start of its containers.
  static let tokenAnnotation = "local-kubelet.test/token"

  let server: KubernetesServer

  /// Creates the Pod, and returns it with its UID and ``tokenAnnotation``.
  ///
  /// - Throws: ``PodRefusal`` with code 500 if the API server fails.
  func register(_ pod: JSONValue) async throws -> JSONValue {
    let namespace = pod["metadata"]?["namespace"]?.string ?? "default"
    let path = "/api/v1/namespaces/\(namespace)"
    // These two exist after the first Pod.
    _ = try? await post("/api/v1/namespaces", ["metadata": ["name": .string(namespace)]])
    _ = try? await post("\(path)/serviceaccounts", ["metadata": ["name": "default"]])
    var request = pod
    // A controller that retries uses the name again.
    request["metadata"]?["generateName"] = "pod-"
    request["metadata"]?["name"] = nil
    let stored = try await post("\(path)/pods", request)["metadata"]
    let (name, uid) = (stored?["name"] ?? .null, stored?["uid"] ?? .null)
    let audiences = (pod["spec"]?["volumes"]?.array ?? []).compactMap {
      $0["projected"]?["sources"]?.array?.first?["serviceAccountToken"]?["audience"]
    }
    let binding: JSONValue = ["apiVersion": "v1", "kind": "Pod", "name": name, "uid": uid]
    let issued = try await post(
      "\(path)/serviceaccounts/default/token",
      ["spec": ["audiences": .array(audiences), "boundObjectRef": binding]])
    var pod = pod
    pod["metadata"]?["uid"] = uid
    pod["metadata"]?["annotations"]?[Self.tokenAnnotation] = issued["status"]?["token"]
    return pod
  }

  private func post(_ path: String, _ object: JSONValue) async throws -> JSONValue {
    var request = HTTPClientRequest(url: "https://127.0.0.1:\(server.port)\(path)")
    request.method = .POST
    request.headers = [
      "Authorization": "Bearer \(server.token)", "Content-Type": "application/json",
    ]
    request.body = .bytes(ByteBuffer(bytes: object.encoded))
    do {
      return try await HTTPClient.withHTTPClient(
        configuration: .init(certificateVerification: .none)
      ) { [request] client in
        let response = try await client.execute(request, timeout: .seconds(30))
        let text = String(buffer: try await response.body.collect(upTo: 1 << 20))
        guard response.status == .created else { throw PodRefusal(code: 500, message: text) }
        return try JSONValue(parsing: text)
      }
    } catch {
      throw PodRefusal(code: 500, message: "POST \(path): \(error)")
    }
  }
}
