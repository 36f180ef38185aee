import CloudCredentials
import HTTPClient
import LLMProtocols

/// What a provider's base URL says about the cloud that hosts it.
struct CloudEndpoint: Sendable {
  enum Cloud: String, Decodable, Sendable {
    case aws, google, azure
  }

  /// The first label of each AWS host name, and the service that its signatures name.
  private static let awsServices = [
    "bedrock-mantle": "bedrock-mantle", "bedrock-runtime": "bedrock",
    "aws-external-anthropic": "aws-external-anthropic",
  ]

  let cloud: Cloud
  /// Whether it serves Claude, through the Messages API.
  let isAnthropic: Bool
  /// The region in an AWS host name.
  let awsRegion: String?
  let awsService: String
  private let path: String

  /// Returns nil for a provider in no known cloud.
  ///
  /// - Parameter cloud: The operator's choice, for a host name that does not show it.
  init?(_ origin: HTTPOrigin, path: String, cloud: Cloud?) {
    let host = origin.host.lowercased()
    let labels = host.split(separator: ".").map(String.init)
    let awsLabels = labels.drop { Self.awsServices[$0] == nil }
    let isAWS = !awsLabels.isEmpty && AWSPartition(host: host) != nil
    let isGoogle =
      host.hasSuffix(".googleapis.com")
      && labels.contains { $0 == "claude" || $0.hasSuffix("aiplatform") }
    let isAzure = [".openai", ".services.ai", ".cognitiveservices"].contains {
      host.hasSuffix($0 + ".azure.com")
    }
    guard let cloud = cloud ?? (isAWS ? .aws : isGoogle ? .google : isAzure ? .azure : nil) else {
      return nil
    }
    self.cloud = cloud
    self.path = path
    awsRegion = awsLabels.dropFirst().first
    awsService = awsLabels.first.flatMap { Self.awsServices[$0] } ?? "bedrock-mantle"
    isAnthropic =
      path.split(separator: "/").contains("anthropic") || awsService == "aws-external-anthropic"
      || host == "claude.googleapis.com"
  }

  var profile: ProviderProfile? {
    if isAnthropic { return ProviderProfile(named: "anthropic") }
    if cloud == .azure { return ProviderProfile(named: "azure") }
    return path.hasSuffix("/openai/v1") ? ProviderProfile(named: "openai") : nil
  }

  /// Whether the model belongs in the path, as for Claude on Vertex AI.
  var usesRawPredict: Bool { cloud == .google && path.hasSuffix("/publishers/anthropic") }

  /// Vertex AI charges more at every location but `global`.
  var isRegional: Bool { usesRawPredict && !path.split(separator: "/").contains("global") }

  /// What the model catalog puts before the names of this endpoint's models, best first.
  var catalogPrefixes: [String] {
    switch cloud {
    case .aws where awsService == "aws-external-anthropic": ["bedrock/claude_platform/", ""]
    case .aws where awsService == "bedrock": [""]
    case .aws: ["bedrock_mantle/\(awsRegion ?? "")/", "bedrock_mantle/", ""]
    case .google: ["vertex_ai/", ""]
    case .azure: ["azure/", "azure_ai/", ""]
    }
  }
}
