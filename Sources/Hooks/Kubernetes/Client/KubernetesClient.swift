package import Core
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
  /// The API server applies this kind of patch without turning the object into JSON and back, which takes it a
  /// second for a large one. Only built-in kinds support it.
  static let strategicPatch = "application/strategic-merge-patch+json"
  /// How long a response may be idle before its connection counts as dead. Watches request a
  /// shorter server-side timeout.
  static let idleTimeout = Duration.seconds(30)
  /// The default timeout for a request that is not a watch.
  private static let requestTimeout = Duration.seconds(30)
  /// This outlasts two admission webhooks that hang for 5 seconds each, or one that hangs for 10.
  private static let mergeTimeout = Duration.seconds(12)
  /// The longest that one page of a list may take. The API server has the same limit.
  private static let pageTimeout = Duration.seconds(60)
  private static let pageSize = 100

  private let configuration: KubernetesConfiguration
  private let connections: KubernetesConnectionPool
  private let time: any TimeSource

  /// Creates a client. It calls `readFile` for each request, to pick up rotated credentials.
  ///
  /// The default of `maximumConnections` is enough for one watch and a few concurrent requests.
  package convenience init(
    _ configuration: KubernetesConfiguration, eventLoopGroup: any EventLoopGroup,
    maximumConnections: Int = 8, time: any TimeSource = SystemTime(), readFile: @escaping FileReader
  ) {
    self.init(
      configuration, maximumConnections: maximumConnections, time: time, readFile: readFile,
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
  /// - Throws: `KubernetesError` if the Pods cannot be listed within `timeout`.
  package func podLabels(
    _ name: String, among values: [String], in namespace: String, timeout: Duration
  ) async throws(KubernetesError) -> Set<String> {
    var selector = ObjectSelector.pods(
      namespace: namespace, label: "\(name) in (\(values.joined(separator: ",")))")
    selector.isMetadataOnly = true
    return try await within(timeout, .GET) { [selector] in
      var found: Set<String> = []
      _ = try await self.list(selector) { pod in
        if let value = try? pod.field("metadata", "labels", name)?.string { found.insert(value) }
      }
      return found
    }
  }

  /// Returns the Pod with this UID, or nil if it does not exist.
  ///
  /// - Parameter isMetadataOnly: Leaves out the spec and the status.
  /// - Throws: `KubernetesError` if the request is refused or takes more than 5 seconds.
  package func pod(_ pod: ObjectReference, isMetadataOnly: Bool = false)
    async throws(KubernetesError) -> KubernetesPod?
  {
    let path = Self.path("pods", pod.name, in: pod.namespace)
    let found = try await object(at: path, isMetadataOnly: isMetadataOnly)
      .map(KubernetesPod.init(decoding:))
    return found?.reference == pod ? found : nil
  }

  /// Deletes the Pod with this UID. Does nothing if it is gone, and fails if its name was reused.
  ///
  /// - Parameter isForced: Removes the Pod without waiting for its kubelet to confirm.
  package func delete(_ pod: ObjectReference, isForced: Bool) async throws(KubernetesError) {
    var options: JSONValue = ["preconditions": ["uid": .string(pod.uid)]]
    if isForced { options["gracePeriodSeconds"] = 0 }
    try await change(
      Request(
        method: .DELETE, target: Self.path("pods", pod.name, in: pod.namespace),
        body: options.encoded, timeout: .seconds(5)))
  }

  /// Sets a label of the Pod with this UID, or removes it if `value` is nil. Does nothing if the
  /// Pod is gone, and fails if its name was reused.
  ///
  /// - Throws: `KubernetesError` if the patch is refused or takes more than 5 seconds.
  package func setLabel(
    _ name: String, to value: String?, of pod: ObjectReference
  ) async throws(KubernetesError) {
    let labels: JSONValue = [name: value.map(JSONValue.string) ?? .null]
    try await patch(pod, with: ["metadata": ["labels": labels]])
  }

  /// Removes the owners of the Pod with this UID. No controller adopts a Pod that is being deleted.
  ///
  /// - Throws: `KubernetesError` if the patch is refused or takes more than 5 seconds.
  package func orphan(_ pod: ObjectReference) async throws(KubernetesError) {
    try await patch(pod, with: ["metadata": ["ownerReferences": .null]])
  }

  /// Makes the kubelet stop the Pod with this UID and report it as failed, whatever its restart policy.
  ///
  /// - Throws: `KubernetesError` if the patch is refused or takes more than 5 seconds.
  package func fail(_ pod: ObjectReference) async throws(KubernetesError) {
    try await patch(pod, with: ["metadata": [:], "spec": ["activeDeadlineSeconds": 1]])
  }

  private func patch(_ pod: ObjectReference, with changes: JSONValue) async throws(KubernetesError)
  {
    // The UID is immutable, so it acts as a precondition.
    var patch = changes
    patch["metadata"]?["uid"] = .string(pod.uid)
    try await change(
      Request(
        method: .PATCH, target: Self.path("pods", pod.name, in: pod.namespace),
        accept: ObjectSelector.metadataType(isList: false), body: patch.encoded,
        contentType: Self.strategicPatch,
        timeout: .seconds(5)))
  }

  /// Merges changes into an object. Does nothing if that is gone.
  ///
  /// A patch with a `status` goes to that subresource. Scheduling gates replace the Pod's, and other lists follow
  /// the rules of ``strategicPatch``.
  ///
  /// - Throws: `.conflict` if the patch names a `resourceVersion` that is no longer current, or
  ///   another `KubernetesError` if it is refused or takes more than 12 seconds. By default, an
  ///   admission webhook that hangs becomes a refusal after 10.
  package func merge(
    _ patch: JSONValue, into kind: BuiltInKind, _ object: ObjectReference
  ) async throws(KubernetesError) {
    let path = kind.path(of: object.name, in: object.namespace)
    var patch = patch
    if let gates = patch["spec"]?["schedulingGates"]?.array {
      patch["spec"]?["schedulingGates"] = .array(gates + [["$patch": "replace"]])
    }
    try await change(
      Request(
        method: .PATCH, target: patch["status"] == nil ? path : path + "/status",
        accept: ObjectSelector.metadataType(isList: false),
        body: patch.encoded, contentType: Self.strategicPatch, timeout: Self.mergeTimeout))
  }

  /// Sets the condition `DisruptionTarget` of the Pod with this UID, which tells its controller that
  /// it is not to blame for its end (https://kubernetes.io/docs/concepts/workloads/pods/disruptions/).
  /// Does nothing if the Pod is gone, and fails if its name was reused.
  ///
  /// - Throws: `KubernetesError` if the patch is refused or takes more than 5 seconds.
  package func markAsDisrupted(
    _ pod: ObjectReference, reason: String, message: String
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
    try await change(
      Request(
        method: .PATCH, target: Self.path("pods", pod.name, in: pod.namespace) + "/status",
        body: patch.encoded, contentType: Self.strategicPatch,
        timeout: .seconds(5)))
  }

  /// Lists objects page by page, with a consistent read
  /// (https://kubernetes.io/docs/reference/using-api/api-concepts).
  ///
  /// - Parameter receive: Called with the JSON of each object. Only one is in memory at a time.
  /// - Returns: The list's resource version.
  /// - Throws: `KubernetesError` if a page cannot be read, or the error of `receive`.
  package func list(
    _ selector: ObjectSelector, _ receive: (JSONNode) async throws(KubernetesError) -> Void
  ) async throws(KubernetesError) -> String {
    var parameters = [("limit", String(Self.pageSize))]
    while true {
      let request = Request(
        target: selector.target(parameters), accept: selector.mediaType(isList: true))
      let deadline = time.now + Self.pageTimeout
      var page = ListSplitter(limit: JSONDocument.Limits.object.bytes)
      let body = try await within(Self.requestTimeout, .GET) { try await self.open(request) }
      try await body.read { chunk throws(KubernetesError) in
        guard time.now < deadline else { throw timedOut(.GET, after: Self.pageTimeout) }
        for item in try page.append(chunk.readableBytesView) {
          try await receive(JSONNode(response: item))
        }
        return page.bufferedBytes
      }
      let (resourceVersion, continueToken) = try page.finish()
      guard let continueToken else { return resourceVersion }
      parameters = [parameters[0], ("continue", continueToken)]
    }
  }

  // MARK: ConfigMaps and Secrets

  /// Returns one value of a ConfigMap, or nil if that or the ConfigMap does not exist.
  ///
  /// - Throws: `KubernetesError` if the request is refused or takes more than 5 seconds.
  package func value(
    _ key: String, ofConfigMap name: String, in namespace: String
  ) async throws(KubernetesError) -> String? {
    let configMap = try await object(at: Self.path("configmaps", name, in: namespace))
    return try? configMap?.field("data", key)?.string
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
    try await within(request.timeout, request.method) {
      try await self.open(request).collect(upTo: request.maximumResponseBytes)
    }
  }

  /// Reads an object of any size within 5 seconds. Returns nil if it does not exist.
  func object(at path: String, isMetadataOnly: Bool = false) async throws(KubernetesError)
    -> JSONNode?
  {
    var request = Request(
      target: path, maximumResponseBytes: JSONDocument.Limits.object.bytes, timeout: .seconds(5))
    if isMetadataOnly { request.accept = ObjectSelector.metadataType(isList: false) }
    return try await performIfFound(request).map(JSONNode.init(response:))
  }

  /// Changes an object, and discards the response. Does nothing if the object does not exist.
  ///
  /// - Returns: The size of the response in bytes.
  @discardableResult
  func change(_ request: Request) async throws(KubernetesError) -> Int {
    do throws(KubernetesError) {
      return try await within(request.timeout, request.method) {
        var byteCount = 0
        try await self.open(request).read { chunk in
          byteCount += chunk.readableBytes
          return 0
        }
        return byteCount
      }
    } catch {
      guard error.kind == .notFound else { throw error }
      return 0
    }
  }

  private func within<Value: Sendable>(
    _ timeout: Duration, _ method: HTTPMethod, _ body: @escaping @Sendable () async throws -> Value
  ) async throws(KubernetesError) -> Value {
    do {
      return try await time.withDeadline(time.now + timeout, body)
    } catch is DeadlineExceededError {
      throw timedOut(method, after: timeout)
    } catch {
      throw error as? KubernetesError ?? KubernetesError(.cancelled, "cancelled")
    }
  }

  private func timedOut(_ method: HTTPMethod, after timeout: Duration) -> KubernetesError {
    KubernetesError(.unreachable, "\(configuration) did not respond to \(method) within \(timeout)")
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

  /// Sends a request and returns the unread body of a 2xx response.
  func open(_ request: Request) async throws(KubernetesError) -> ResponseBody {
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
    let body = ResponseBody(response, target: request.target)
    if (200..<300).contains(response.status) { return body }
    // The body of an error is a Kubernetes `Status`.
    let message = try? await JSONNode(response: body.collect(upTo: 64 << 10)).field("message")?
      .string
    throw Self.error(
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
}
