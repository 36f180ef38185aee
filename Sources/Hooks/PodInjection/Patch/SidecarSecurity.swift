import JSON

/// The sidecar's security context in one Pod. It complies with the "restricted" Pod Security
/// Standard, and takes its IDs from the Pod, because the namespace may allow no others.
struct SidecarSecurity {
  /// The user and group of the sidecar's image.
  private static let imageID = 65532

  /// `nil` leaves the user to the image, or to an admission step that assigns one.
  private(set) var user: Int?
  private var group = imageID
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
    // Some of OpenShift's security context constraints, such as anyuid, allow no profile at all.
    if try pod.annotations?.field("openshift.io/scc") != nil {
      hasSeccompProfile = try !settings("seccompProfile").isEmpty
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
    if hasSeccompProfile { context["seccompProfile"] = ["type": "RuntimeDefault"] }
    return context
  }
}
