package import Core
import JSON
package import Logging
import NIOHTTP1

/// Reads and writes the Leases of one namespace. Reads are consistent.
///
/// Every call throws ``KubernetesError``, and times out after 30 s unless it is cancelled earlier.
package struct LeaseClient: Sendable {
  private let client: KubernetesClient
  private let path: String
  private let selector: ObjectSelector

  /// - Parameter label: The label selector of lists and watches.
  package init(_ client: KubernetesClient, namespace: String, label: String = "") {
    self.client = client
    path = "/apis/coordination.k8s.io/v1/namespaces/\(PercentEncoding.encode(namespace))/leases"
    selector = ObjectSelector(path: path, label: label)
  }

  /// Returns the Lease, or nil if there is none.
  package func get(_ name: String) async throws(KubernetesError) -> KubernetesLease? {
    guard let body = try await client.performIfFound(.init(target: path(of: name))) else {
      return nil
    }
    return try decode(body)
  }

  /// Creates a Lease. The error is `conflict` if it exists.
  ///
  /// - Returns: The stored Lease, with the UID and version that the API server gave it.
  package func create(_ lease: KubernetesLease) async throws(KubernetesError) -> KubernetesLease {
    try decode(await client.perform(.init(method: .POST, target: path, body: lease.encoded)))
  }

  /// Replaces a Lease. The error is `conflict` or `notFound` if it changed since it was read.
  ///
  /// - Returns: The stored Lease, with the version that the next write needs.
  package func update(_ lease: KubernetesLease) async throws(KubernetesError) -> KubernetesLease {
    try decode(
      await client.perform(.init(method: .PUT, target: path(of: lease.name), body: lease.encoded)))
  }

  /// Sets only `spec.renewTime` and at most one annotation, with `token` instead of the client's own
  /// credentials.
  ///
  /// - Parameter unixMilliseconds: From 0 to the year 9999.
  /// - Returns: The Lease after the change.
  /// - Throws: `.forbidden` if `token` is not accepted, or `.notFound` if the Lease is gone.
  package func renew(
    _ name: String, at unixMilliseconds: Int, token: String,
    annotation: (name: String, value: String)? = nil, isDryRun: Bool = false
  ) async throws(KubernetesError) -> KubernetesLease {
    var patch: JSONValue = [
      // One empty entry removes the managed fields, which the admission policy requires.
      "metadata": ["managedFields": [[:]]],
      "spec": ["renewTime": .string(KubernetesLease.microTime(unixMilliseconds))],
    ]
    if let (name, value) = annotation { patch["metadata"]?["annotations"] = [name: .string(value)] }
    return try decode(
      await client.perform(
        .init(
          method: .PATCH, target: path(of: name) + (isDryRun ? "?dryRun=All" : ""),
          body: patch.encoded, contentType: "application/merge-patch+json", token: token)))
  }

  /// Deletes a Lease. The error is `conflict` or `notFound` if it changed since it was read.
  package func delete(_ lease: KubernetesLease) async throws(KubernetesError) {
    let options: JSONValue = [
      "preconditions": [
        "uid": .string(lease.uid ?? ""), "resourceVersion": .string(String(lease.version)),
      ]
    ]
    _ = try await client.perform(
      .init(method: .DELETE, target: path(of: lease.name), body: options.encoded))
  }

  /// Succeeds if this client may get, create and update Leases. Changes nothing.
  ///
  /// - Parameter name: A name that no Lease has. An update of it needs the right to create, too.
  package func checkAccess(unusedName name: String) async throws(KubernetesError) {
    _ = try await get(name)
    _ = try await client.perform(
      .init(
        method: .PUT, target: path(of: name) + "?dryRun=All",
        body: KubernetesLease(name: name).encoded))
  }

  /// Returns all Leases that have the label.
  package func list() async throws(KubernetesError) -> [KubernetesLease] {
    var leases: [KubernetesLease] = []
    _ = try await client.list(selector) { node throws(KubernetesError) in
      leases.append(try KubernetesLease(decoding: node))
    }
    return leases
  }

  /// Returns a watch of the Leases that have the label.
  package func reflector(time: any TimeSource, logger: Logger) -> Reflector<KubernetesLease> {
    Reflector(
      client: client, selector: selector, time: time, logger: logger,
      decode: KubernetesLease.init(decoding:))
  }

  private func path(of name: String) -> String { "\(path)/\(PercentEncoding.encode(name))" }

  private func decode(_ body: [UInt8]) throws(KubernetesError) -> KubernetesLease {
    guard let root = try? JSONDocument(parsing: body).root else {
      throw KubernetesError(.malformed, "the response is not JSON")
    }
    return try KubernetesLease(decoding: root)
  }
}
