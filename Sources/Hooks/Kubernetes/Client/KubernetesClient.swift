import Core
import FoundationEssentials
import HTTPClient
package import JSON
package import NIOCore
import NIOHTTP1

/// A minimal Kubernetes API client, with the calls for Pods and pull Secrets.
///
/// Every call has its own timeout, and throws ``KubernetesError`` if it fails or is cancelled.
/// Objects are read in place from the response's JSON, so unused fields are never decoded.
package final class KubernetesClient: Sendable {
  /// How long a response may be idle before its connection counts as dead. Watches request a
  /// shorter server-side timeout.
  static let idleTimeout = Duration.seconds(30)
  /// The default timeout for a request that is not a watch.
  private static let requestTimeout = Duration.seconds(30)
  private static let metadataListType =
    "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"

  private let configuration: KubernetesConfiguration
  private let connections: KubernetesConnectionPool
  private let time: any TimeSource

  /// Creates a client. It calls `readFile` for each request, to pick up rotated credentials.
  ///
  /// The default of `maximumConnections` is enough for one watch and a few concurrent requests.
  package convenience init(
    _ configuration: KubernetesConfiguration, eventLoopGroup: any EventLoopGroup,
    maximumConnections: Int = 8, readFile: @escaping FileReader
  ) {
    self.init(
      configuration, maximumConnections: maximumConnections, time: SystemTime(), readFile: readFile,
      makeTransport: HTTPUpstream.factory(on: eventLoopGroup))
  }

  init(
    _ configuration: KubernetesConfiguration, maximumConnections: Int, time: any TimeSource,
    readFile: @escaping FileReader, makeTransport: @escaping HTTPTransport.Factory
  ) {
    self.configuration = configuration
    self.time = time
    connections = KubernetesConnectionPool(
      configuration, maximumConnections: maximumConnections, readFile: readFile,
      makeTransport: makeTransport)
  }

  // MARK: Pods

  /// Returns those of `values` that Pods of a namespace have in the label `name`. This is a
  /// consistent read.
  ///
  /// The values go into a label selector as they are, so they must be valid label values.
  ///
  /// - Throws: `.tooLarge` if the list of matching Pods exceeds 8 MiB.
  package func podLabels(
    _ name: String, among values: [String], in namespace: String, timeout: Duration
  ) async throws(KubernetesError) -> Set<String> {
    let label = "\(name) in (\(values.joined(separator: ",")))"
    let body = try await perform(
      Request(
        target: ObjectSelector.pods(namespace: namespace, label: label).target(),
        accept: Self.metadataListType, maximumResponseBytes: 8 << 20, timeout: timeout))
    let pods = try ObjectPage(parsing: body).items
    return Set(pods.compactMap { try? $0.field("metadata", "labels", name)?.string })
  }

  /// Returns the Pod with this UID, or nil if it does not exist.
  package func pod(_ pod: PodReference) async throws(KubernetesError) -> KubernetesPod? {
    let request = Request(
      target: Self.path("pods", pod.name, in: pod.namespace),
      maximumResponseBytes: ObjectPage.limits.bytes,
      timeout: .seconds(5))
    guard let body = try await performIfFound(request) else { return nil }
    guard let root = try? JSONDocument(parsing: body, limits: ObjectPage.limits).root else {
      throw KubernetesError(.malformed, "the response is not a Pod")
    }
    let found = try KubernetesPod(decoding: root)
    return found.reference == pod ? found : nil
  }

  /// Deletes the Pod with this UID. Does nothing if it is gone, and fails if its name was reused.
  ///
  /// - Parameter isForced: Removes the Pod without waiting for its kubelet to confirm.
  package func delete(_ pod: PodReference, isForced: Bool) async throws(KubernetesError) {
    var options: JSONValue = ["preconditions": ["uid": .string(pod.uid)]]
    if isForced { options["gracePeriodSeconds"] = 0 }
    _ = try await performIfFound(
      Request(
        method: .DELETE, target: Self.path("pods", pod.name, in: pod.namespace),
        body: options.encoded, maximumResponseBytes: 8 << 20, timeout: .seconds(5)))
  }

  /// Sets a label of the Pod with this UID, or removes it if `value` is nil. Does nothing if the
  /// Pod is gone, and fails if its name was reused.
  ///
  /// - Throws: `KubernetesError` if the patch is refused or takes more than 5 seconds.
  package func setLabel(
    _ name: String, to value: String?, of pod: PodReference
  ) async throws(KubernetesError) {
    let labels: JSONValue = [name: value.map(JSONValue.string) ?? .null]
    try await patchMetadata("labels", to: labels, of: pod)
  }

  /// Removes the owners of the Pod with this UID. No controller adopts a Pod that is being deleted.
  ///
  /// - Throws: `KubernetesError` if the patch is refused or takes more than 5 seconds.
  package func orphan(_ pod: PodReference) async throws(KubernetesError) {
    try await patchMetadata("ownerReferences", to: .null, of: pod)
  }

  private func patchMetadata(
    _ field: String, to value: JSONValue, of pod: PodReference
  ) async throws(KubernetesError) {
    // The UID is immutable, so it acts as a precondition.
    let patch: JSONValue = ["metadata": ["uid": .string(pod.uid), field: value]]
    _ = try await performIfFound(
      Request(
        method: .PATCH, target: Self.path("pods", pod.name, in: pod.namespace), body: patch.encoded,
        contentType: "application/merge-patch+json", maximumResponseBytes: 8 << 20,
        timeout: .seconds(5)))
  }

  /// Applies a JSON merge patch (RFC 7396) to an object. Does nothing if that is gone.
  ///
  /// - Throws: `.conflict` if the patch names a `resourceVersion` that is no longer current, or
  ///   another `KubernetesError` if it is refused or takes more than 10 seconds.
  package func merge(
    _ patch: JSONValue, into kind: BuiltInKind, _ object: PodReference
  ) async throws(KubernetesError) {
    _ = try await performIfFound(
      Request(
        method: .PATCH, target: kind.path(of: object.name, in: object.namespace),
        body: patch.encoded, contentType: "application/merge-patch+json",
        maximumResponseBytes: 8 << 20, timeout: .seconds(10)))
  }

  /// Sets the condition `DisruptionTarget` of the Pod with this UID, which tells its controller that
  /// it is not to blame for its end (https://kubernetes.io/docs/concepts/workloads/pods/disruptions/).
  /// Does nothing if the Pod is gone, and fails if its name was reused.
  ///
  /// - Throws: `KubernetesError` if the patch is refused or takes more than 5 seconds.
  package func markAsDisrupted(
    _ pod: PodReference, reason: String, message: String
  ) async throws(KubernetesError) {
    let condition: JSONValue = [
      "type": "DisruptionTarget", "status": "True", "reason": .string(reason),
      "message": .string(message),
      "lastTransitionTime": .string(RFC3339Timestamp.text(unixMilliseconds: time.unixMilliseconds)),
    ]
    let patch: JSONValue = [
      "metadata": ["uid": .string(pod.uid)], "status": ["conditions": [condition]],
    ]
    // A strategic merge keeps the other conditions.
    _ = try await performIfFound(
      Request(
        method: .PATCH, target: Self.path("pods", pod.name, in: pod.namespace) + "/status",
        body: patch.encoded, contentType: "application/strategic-merge-patch+json",
        maximumResponseBytes: 8 << 20, timeout: .seconds(5)))
  }

  /// Lists objects page by page, with a consistent read
  /// (https://kubernetes.io/docs/reference/using-api/api-concepts).
  ///
  /// - Parameter receive: Called with the JSON of each object.
  /// - Returns: The list's resource version.
  /// - Throws: `KubernetesError` if a page cannot be read, or the error of `receive`.
  package func list(
    _ selector: ObjectSelector, _ receive: (JSONNode) async throws(KubernetesError) -> Void
  ) async throws(KubernetesError) -> String {
    var size = Self.pageSize
    var continueToken: String?
    while true {
      let target =
        continueToken.map { selector.target(("limit", String(size)), ("continue", $0)) }
        ?? selector.target(("limit", String(size)))
      let limit = size > 1 ? Self.pageBytes : WatchEvent.maximumBytes
      var request = Request(target: target, maximumResponseBytes: limit)
      if selector.isMetadataOnly { request.accept = Self.metadataListType }
      let page: ObjectPage
      do throws(KubernetesError) {
        page = try ObjectPage(parsing: await perform(request))
      } catch {
        guard error.kind == .tooLarge, size > 1 else { throw error }
        // Retry from the same position with a smaller page.
        size = max(1, size / 8)
        continue
      }
      for item in page.items { try await receive(item) }
      continueToken = page.continueToken
      if continueToken == nil { return page.resourceVersion }
    }
  }

  /// A typical Pod has about 10 KB of JSON, and parsing needs as much again.
  private static let pageSize = 100
  private static let pageBytes = 8 << 20

  // MARK: ConfigMaps and Secrets

  /// Returns one value of a ConfigMap, or nil if that or the ConfigMap does not exist.
  ///
  /// - Throws: `KubernetesError` if the request is refused or takes more than 5 seconds.
  package func value(
    _ key: String, ofConfigMap name: String, in namespace: String
  ) async throws(KubernetesError) -> String? {
    let request = Request(
      target: Self.path("configmaps", name, in: namespace), maximumResponseBytes: 8 << 20,
      timeout: .seconds(5))
    guard let body = try await performIfFound(request) else { return nil }
    guard let root = try? JSONDocument(parsing: body, limits: ObjectPage.limits).root else {
      throw KubernetesError(.malformed, "the response is not a ConfigMap")
    }
    return try? root.field("data", key)?.string
  }

  /// Returns the Docker configuration file in an image pull Secret.
  ///
  /// - Returns: The contents of `.dockerconfigjson` or `.dockercfg`, decoded from Base64.
  /// - Throws: `.notFound` if there is no such Secret, or `.malformed` if it has no such file.
  package func pullSecret(
    _ name: String, in namespace: String, timeout: Duration
  ) async throws(KubernetesError) -> [UInt8] {
    let body = try await perform(
      Request(target: Self.path("secrets", name, in: namespace), timeout: timeout))
    let keys = [
      "kubernetes.io/dockerconfigjson": ".dockerconfigjson",
      "kubernetes.io/dockercfg": ".dockercfg",
    ]
    guard let secret = try? JSONDocument(parsing: body).root,
      let type = try? secret.field("type")?.string, let key = keys[type],
      let encoded = try? secret.field("data", key)?.string, let file = Data(base64Encoded: encoded)
    else {
      throw KubernetesError(
        .malformed, "its type is not kubernetes.io/dockerconfigjson or dockercfg")
    }
    return Array(file)
  }

  /// Returns the names in a ServiceAccount's `imagePullSecrets`.
  ///
  /// - Throws: `.notFound` if there is no such ServiceAccount.
  package func pullSecrets(
    ofAccount name: String, in namespace: String, timeout: Duration
  ) async throws(KubernetesError) -> [String] {
    let body = try await perform(
      Request(target: Self.path("serviceaccounts", name, in: namespace), timeout: timeout))
    let references = try? JSONDocument(parsing: body).root.field("imagePullSecrets")
    return references?.elements.compactMap { try? $0.field("name")?.string } ?? []
  }

  // MARK: Requests

  /// A request to the API.
  struct Request: Sendable {
    var method = HTTPMethod.GET
    /// The percent-encoded path and query.
    let target: String
    var accept = "application/json"
    var body: [UInt8]?
    var contentType = "application/json"
    var maximumResponseBytes = 1 << 20
    var timeout = KubernetesClient.requestTimeout
    /// A bearer token to use instead of the client's own.
    var token: String?
  }

  /// The path of an object in the core API group. `resource` is a plural such as `pods`.
  static func path(_ resource: String, _ name: String, in namespace: String) -> String {
    "/api/v1/namespaces/\(PercentEncoding.encode(namespace))/\(resource)/"
      + PercentEncoding.encode(name)
  }

  /// Sends a request and returns the body of a 2xx response.
  func perform(_ request: Request) async throws(KubernetesError) -> [UInt8] {
    do {
      return try await time.withDeadline(time.now + request.timeout) {
        let response = try await self.open(request)
        return try await Self.collect(response, upTo: request.maximumResponseBytes)
      }
    } catch is DeadlineExceededError {
      throw KubernetesError(
        .unreachable,
        "\(configuration) did not respond to \(request.method) within \(request.timeout)")
    } catch let error as KubernetesError {
      throw error
    } catch {
      throw KubernetesError(.cancelled, "cancelled")
    }
  }

  /// Like ``perform(_:)``, but returns nil if the object does not exist.
  func performIfFound(_ request: Request) async throws(KubernetesError) -> [UInt8]? {
    do throws(KubernetesError) {
      return try await perform(request)
    } catch {
      guard error.kind == .notFound else { throw error }
      return nil
    }
  }

  /// Sends a request and returns a 2xx response whose body has not been read.
  func open(_ request: Request) async throws(KubernetesError) -> any HTTPTransportResponse {
    var headers = try connections.headers()
    if let token = request.token {
      headers.replaceOrAdd(name: "Authorization", value: "Bearer \(token)")
    }
    headers.add(name: "Accept", value: request.accept)
    if request.body != nil { headers.add(name: "Content-Type", value: request.contentType) }
    let upstream = try connections.upstream()
    let response: any HTTPTransportResponse
    do throws(HTTPUpstreamError) {
      response = try await upstream.response(
        to: HTTPUpstreamRequest(
          request.method, configuration.path + request.target, headers: headers,
          body: request.body.map { .bytes([ByteBuffer(bytes: $0)]) } ?? .none,
          responseTimeout: request.method == .GET ? nil : request.timeout))
    } catch {
      throw Self.failure(error)
    }
    guard (200..<300).contains(response.status) else { throw await statusError(response) }
    return response
  }

  /// Converts an error response, whose body is a Kubernetes `Status`, to an error.
  private func statusError(_ response: any HTTPTransportResponse) async -> KubernetesError {
    let body = try? await Self.collect(response, upTo: 64 << 10)
    let document = body.flatMap { try? JSONDocument(parsing: $0) }
    let message = try? document?.root.field("message")?.string
    return Self.error(
      status: response.status,
      "\(configuration) returned \(response.status): \(message ?? "no reason")")
  }

  static func error(status: Int, _ message: String) -> KubernetesError {
    let kind: KubernetesError.Kind =
      switch status {
      case 401, 403: .forbidden
      case 404: .notFound
      case 409: .conflict
      case 410: .expired
      case 429: .tooManyRequests
      default: .unexpectedStatus(status)
      }
    return KubernetesError(kind, message)
  }

  static func failure(_ error: HTTPUpstreamError) -> KubernetesError {
    switch error.kind {
    case .cancelled: KubernetesError(.cancelled, "cancelled")
    case .configuration: KubernetesError(.configuration, "\(error)")
    default: KubernetesError(.unreachable, "\(error)")
    }
  }

  private static func collect(
    _ response: any HTTPTransportResponse, upTo limit: Int
  ) async throws(KubernetesError) -> [UInt8] {
    var bytes: [UInt8] = []
    if let length = response.headers.first(name: "content-length").flatMap({ Int($0) }) {
      bytes.reserveCapacity(min(max(length, 0), limit))
    }
    while let chunk = try await next(of: response) {
      guard bytes.count + chunk.readableBytes <= limit else {
        response.close()
        throw KubernetesError(.tooLarge, "a response has more than \(limit) bytes")
      }
      bytes.append(contentsOf: chunk.readableBytesView)
    }
    return bytes
  }

  static func next(
    of response: any HTTPTransportResponse
  ) async throws(KubernetesError) -> ByteBuffer? {
    do throws(HTTPUpstreamError) {
      return try await response.next()
    } catch {
      throw failure(error)
    }
  }
}
