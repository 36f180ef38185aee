import CloudCredentials
import HTTPClient

/// A registry that a cloud provider runs, recognized by its host name.
///
/// Tenants choose image names, so the patterns must match no name that a provider's customer can
/// point at a server of their own, such as that of an S3 bucket.
enum CloudRegistry: Sendable, Hashable {
  /// Amazon ECR. One password is valid for the registries of all accounts in a region.
  case amazon(region: String, apiHost: String)
  /// Google Artifact Registry, including `gcr.io`.
  case google
  /// Azure Container Registry.
  case azure(host: String)

  /// Returns `nil` for any other host, for other ports than 443, and for plain HTTP.
  init?(_ origin: HTTPOrigin) {
    guard origin.usesTLS, origin.port == 443 else { return nil }
    let host = origin.host
    let google =
      #/
      (?:(?:us|eu|asia|marketplace)\.)?gcr\.io
      | (?:[a-z0-9\-]+-docker | docker\.[a-z0-9\-]+\.rep)\.pkg\.dev
      /#
    if let registry = Self.amazon(host: host) {
      self = registry
    } else if host.wholeMatch(of: google) != nil {
      self = .google
    } else if host.wholeMatch(of: #/[a-z0-9.\-]+\.azurecr\.(?:io|cn|us)/#) != nil {
      self = .azure(host: host)
    } else {
      return nil
    }
  }

  /// See https://docs.aws.amazon.com/general/latest/gr/ecr.html.
  private static func amazon(host: String) -> Self? {
    let pattern = #/[0-9]{12}\.dkr([.\-])(ecr|ecr-fips)\.([a-z]{2,4}(?:-[a-z]+){1,2}-[0-9])\.(.+)/#
    guard let (_, separator, service, region, suffix) = host.wholeMatch(of: pattern)?.output
    else { return nil }
    let partition = AWSPartition(region: String(region))
    if separator == ".", suffix == partition.domain {
      let name = service == "ecr" ? "api.ecr" : "ecr-fips"
      return .amazon(region: String(region), apiHost: "\(name).\(region).\(partition.domain)")
    }
    // The dual-stack endpoints.
    guard separator == "-", suffix == "on.aws", partition == .standard else { return nil }
    return .amazon(
      region: String(region), apiHost: "\(service).\(region).\(partition.dualStackDomain)")
  }

  /// Whether the operator must list the registry before it gets credentials or may have a private
  /// address, as a VPC endpoint gives it.
  ///
  /// Anyone can create an Azure registry, and logging in hands it a token that is valid for all
  /// the identity's registries.
  var needsListing: Bool { if case .azure = self { true } else { false } }

  /// What an identity needs to read images, for error messages.
  var permission: String {
    switch self {
    case .amazon: "the policy AmazonEC2ContainerRegistryPullOnly"
    case .google: "the role roles/artifactregistry.reader"
    case .azure: "the role AcrPull"
    }
  }
}
