package import NIOCore

/// The default credential provider chain of the AWS SDKs.
///
/// It uses the first source that is configured: environment, shared files, web identity, container,
/// instance metadata. See
/// https://docs.aws.amazon.com/sdkref/latest/guide/standardized-credentials.html.
package struct CredentialChain: AWSCredentialSource {
  package let name = "chain"
  private let sources: [any AWSCredentialSource]

  package init(_ environment: AWSEnvironment, eventLoopGroup: any EventLoopGroup) {
    let httpClient = CredentialHTTPClient(
      eventLoopGroup: eventLoopGroup, authorityFile: environment["AWS_CA_BUNDLE"])
    sources = [
      EnvironmentCredentials(environment: environment),
      ProfileCredentials(environment: environment, httpClient: httpClient),
      WebIdentityCredentials(environment: environment, httpClient: httpClient),
      ContainerCredentials(environment: environment, httpClient: httpClient),
      InstanceCredentials(environment: environment, httpClient: httpClient),
    ]
  }

  package func fetch() async throws(AWSCredentialError) -> AWSCredentials? {
    for source in sources {
      if let credentials = try await source.fetch() { return credentials }
    }
    let names = sources.map(\.name).joined(separator: ", ")
    throw AWSCredentialError(
      "no credentials: tried \(names). Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
        + "give the Pod a role")
  }
}
