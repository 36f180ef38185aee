import JSON

/// The sidecar's security context in one Pod. It complies with the "restricted" Pod Security
/// Standard, and takes its IDs from the Pod, because the namespace may allow no others.
///
/// In a service mesh, it takes the ID whose connections the mesh does not redirect. The proxy can start after the
/// sidecar and stop before it, and an exempt port or address would apply to the application too.
struct SidecarSecurity {
  /// The user and group of the sidecar's image.
  private static let imageID = 65532

  /// `nil` leaves the user to the image, or to an admission step that assigns one.
  private var user: Int?
  private var group = imageID
  /// The IDs of the Pod's mesh proxies, by the name of their field.
  private var exemptIDs: [String: Int] = [:]
  private var hasSeccompProfile = true

  init() {}

  /// - Parameter application: The first guarded container.
  init(pod: PodManifest, application: PodManifest.Container?) throws(JSONError) {
    func settings(_ name: String) throws(JSONError) -> [JSONNode] {
      [
        try pod.spec?.field("securityContext", name),
        try application?.node.field("securityContext", name),
      ].compactMap { $0 }
    }
    let users = try settings("runAsUser").compactMap(\.integer)
    user = users.isEmpty ? nil : users.first { $0 != 0 } ?? Self.imageID
    group = try settings("runAsGroup").compactMap(\.integer).first { $0 != 0 } ?? Self.imageID
    for mesh in ServiceMesh.all {
      guard let proxy = pod.containers(named: mesh.proxy).first else { continue }
      let id = try proxy.node.field("securityContext", mesh.exemptField)?.integer ?? 0
      exemptIDs[mesh.exemptField] = id == 0 ? mesh.defaultExemptID : id
    }
    // Some of OpenShift's security context constraints, such as anyuid, allow no profile at all.
    if try pod.annotations?.field("openshift.io/scc") != nil {
      hasSeccompProfile = try !settings("seccompProfile").isEmpty
    }
  }

  /// Returns the IDs to set in the `securityContext` of an earlier admission, by the name of their field.
  func changes(to context: JSONNode) throws(JSONError) -> [(String, Int)] {
    var ids = exemptIDs
    if try context.field("runAsUser") == nil { ids["runAsUser"] = ids["runAsUser"] ?? user }
    return ids.filter { (try? context.field($0.key))?.integer != $0.value }.sorted {
      $0.key < $1.key
    }
  }

  /// The value of a container's `securityContext`.
  var context: JSONValue {
    var context: JSONValue = [
      "allowPrivilegeEscalation": false,
      "capabilities": ["drop": ["ALL"]],
      "privileged": false,
      "readOnlyRootFilesystem": true,
      "runAsGroup": .number(String(group)),
      "runAsNonRoot": true,
    ]
    if let user { context["runAsUser"] = .number(String(user)) }
    for (name, id) in exemptIDs.sorted(by: <) { context[name] = .number(String(id)) }
    if hasSeccompProfile { context["seccompProfile"] = ["type": "RuntimeDefault"] }
    return context
  }
}
