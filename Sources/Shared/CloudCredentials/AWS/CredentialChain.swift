/// The default credential provider chain of the AWS SDKs.
///
/// It uses the first source that is configured: environment, shared files, web identity, container,
/// instance metadata. See
/// https://docs.aws.amazon.com/sdkref/latest/guide/standardized-credentials.html.
package struct CredentialChain: AWSCredentialSource {
  package let name = "chain"
  private let sources: [any AWSCredentialSource]

  /// - Parameters:
  ///   - environment: Selects and configures the sources.
  ///   - sessionName: The default name of role sessions, which audit logs show.
  ///   - httpClient: Reaches STS and the metadata servers. It should trust `AWS_CA_BUNDLE`.
  package init(_ environment: AWSEnvironment, sessionName: String, httpClient: CredentialHTTPClient)
  {
    sources = [
      EnvironmentCredentials(environment: environment),
      ProfileCredentials(
        environment: environment, sessionName: sessionName, httpClient: httpClient),
      WebIdentityCredentials(
        environment: environment, sessionName: sessionName, httpClient: httpClient),
      ContainerCredentials(environment: environment, httpClient: httpClient),
      InstanceCredentials(environment: environment, httpClient: httpClient),
    ]
  }

  package func fetch() async throws(CredentialError) -> AWSCredentials? {
    for source in sources {
      if let credentials = try await source.fetch() { return credentials }
    }
    let names = sources.map(\.name).joined(separator: ", ")
    throw CredentialError(
      "no credentials: tried \(names). Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
        + "give the Pod a role")
  }
}
