import Glibc

/// The environment variables that configure AWS SDKs.
package struct AWSEnvironment: Sendable {
  private let read: @Sendable (String) -> String?

  package init(_ variables: [String: String]) { read = { variables[$0] } }

  private init(reading read: @escaping @Sendable (String) -> String?) { self.read = read }

  /// The environment of this process, which never modifies it.
  package static let process = AWSEnvironment(reading: { name in
    getenv(name).map { String(cString: $0) }
  })

  /// Returns a variable. An empty one counts as unset, as in the AWS SDKs.
  package subscript(name: String) -> String? {
    read(name).flatMap { $0.isEmpty ? nil : $0 }
  }

  /// The region in which the process runs, if the environment names it.
  package var region: String? { self["AWS_REGION"] ?? self["AWS_DEFAULT_REGION"] }
  var profile: String { self["AWS_PROFILE"] ?? self["AWS_DEFAULT_PROFILE"] ?? "default" }
}

/// Credentials from `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN`.
struct EnvironmentCredentials: AWSCredentialSource {
  let name = "environment"
  let environment: AWSEnvironment

  func fetch() async throws(CredentialError) -> AWSCredentials? {
    switch (environment["AWS_ACCESS_KEY_ID"], environment["AWS_SECRET_ACCESS_KEY"]) {
    case (nil, nil): return nil
    case (let id?, let secret?):
      return AWSCredentials(
        accessKeyID: id, secretAccessKey: secret, sessionToken: environment["AWS_SESSION_TOKEN"])
    default:
      throw CredentialError("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY must both be set")
    }
  }
}
