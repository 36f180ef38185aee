import CloudCredentials

/// A source of fixed credentials.
struct StaticCredentials: AWSCredentialSource {
  let name = "settings"
  private let credentials: AWSCredentials

  init(_ credentials: AWSCredentials) { self.credentials = credentials }

  func fetch() async throws(CredentialError) -> AWSCredentials? { credentials }
}
