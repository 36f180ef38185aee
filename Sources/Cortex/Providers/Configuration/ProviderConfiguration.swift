package import LLMProtocols
import ServiceKit

/// The settings of one provider.
package struct ProviderConfiguration: Sendable {
  enum Style: String, CaseIterable, Decodable, Sendable {
    case openai
    /// Models are deployments with their own paths, and the key goes in the `api-key` header.
    case azure
  }

  struct Key: Sendable, Equatable {
    let secret: Secret
    /// The file or variable that holds it. Affinity depends on this, so it survives a rotation.
    var source = ""
    /// Its share of the provider's requests; 0 makes it a standby.
    var weight = 1.0
  }

  /// The name in metrics and logs.
  package var name: String
  /// Such as `https://api.openai.com/v1`.
  var baseURL: String
  /// Empty if the provider needs no API key.
  var keys: [Key] = []
  /// Its share of requests; 0 makes it a standby. Without any weights, the order decides.
  var weight: Double?
  var style = Style.openai
  /// Azure's `api-version` parameter.
  var apiVersion: String?
  /// `nil` selects the profile by the style and the host.
  var profile: ProviderProfile?
  /// `nil` selects the cloud by the host. Without a key, the process's identity there is used.
  var cloud: CloudEndpoint.Cloud?
  /// Sent with every request, in place of the client's.
  var headers: [String: String] = [:]
  /// The provider's name in the model catalog, such as `groq`; `nil` selects it by the host.
  var catalogProvider: String?
  /// The limits of all its models, in place of those in the catalog and in its list.
  package var limits = ModelLimits()
  /// The APIs that it speaks, instead of those in the profile.
  var apis: [ModelAPI]?
  /// The models it serves; empty means all.
  package var models: [ModelPattern] = []
  /// Maps clients' model names to the provider's.
  package var modelNames: [String: String] = [:]
  /// The PEM file of the CAs to trust; `nil` uses the system's.
  var caFile: String?
  /// The most requests that this process has in flight there; `nil` for no limit.
  package var maximumConcurrent: Int?
  /// The most requests that wait because of `maximumConcurrent`.
  var maximumQueued = 100
  /// The timeout from the end of a request to the start of the response's body.
  var responseTimeout = ProviderConfiguration.defaultResponseTimeout
  /// The timeout between two chunks of a response body.
  var idleTimeout = ProviderConfiguration.defaultIdleTimeout

  static let defaultResponseTimeout = Duration.seconds(600)
  static let defaultIdleTimeout = defaultResponseTimeout

  /// Every provider serves requests that name no model.
  package func serves(_ model: String?) -> Bool {
    guard !models.isEmpty, let model else { return true }
    return models.contains { $0.matches(model) }
  }

  /// The allowed values of `profile` and `apis`, for error messages.
  static let profileNames = ProviderProfile.all.map(\.name).joined(separator: ", ")
  static let apiNames = ModelAPI.allCases.map(\.rawValue).joined(separator: ", ")
}
