package import Core
import HTTPClient
import JSON
import NIOCore
import NIOHTTP1
import ServiceKit

/// Gets access tokens of Microsoft Entra ID with a workload identity or a managed identity.
///
/// See https://learn.microsoft.com/azure/aks/workload-identity-overview.
package struct AzureIdentity: Sendable {
  private let audience: String
  private let environment: [String: String]
  private let httpClient: CredentialHTTPClient
  private let time: any TimeSource

  /// - Parameter audience: The service that accepts the tokens, such as `https://ai.azure.com`.
  package init(
    audience: String, environment: [String: String], httpClient: CredentialHTTPClient,
    time: any TimeSource
  ) {
    self.audience = audience
    self.environment = environment
    self.httpClient = httpClient
    self.time = time
  }

  /// - Throws: If the process has no identity, or gets no token for it.
  package func token() async throws(CredentialError) -> AccessToken {
    let response =
      if let file = environment["AZURE_FEDERATED_TOKEN_FILE"] {
        try await workloadIdentity(tokenFile: file)
      } else {
        try await managedIdentity()
      }
    return try AccessToken(response: response, now: time.unixSeconds)
  }

  /// The token file is read on every call, because the kubelet rotates it.
  private func workloadIdentity(tokenFile: String) async throws(CredentialError) -> JSONNode {
    guard let client = environment["AZURE_CLIENT_ID"], let tenant = environment["AZURE_TENANT_ID"]
    else {
      throw CredentialError("AZURE_FEDERATED_TOKEN_FILE needs AZURE_CLIENT_ID and AZURE_TENANT_ID")
    }
    let assertion: String
    do {
      assertion = try SmallFile.text(tokenFile).trimmingWhitespace()
    } catch {
      throw CredentialError("cannot read the federated token \(tokenFile)", cause: error)
    }
    let (origin, path) = try server("AZURE_AUTHORITY_HOST", or: "https://login.microsoftonline.com")
    let fields = [
      "grant_type": "client_credentials", "client_id": client, "client_assertion": assertion,
      "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
      "scope": "\(audience)/.default",
    ]
    return try await httpClient.post(
      form: fields, to: origin, path: "\(path)/\(PercentEncoding.encode(tenant))/oauth2/v2.0/token")
  }

  private func managedIdentity() async throws(CredentialError) -> JSONNode {
    let (origin, path) = try server(
      "AZURE_POD_IDENTITY_AUTHORITY_HOST", or: "http://169.254.169.254")
    var fields = ["api-version": "2018-02-01", "resource": audience]
    fields["client_id"] = environment["AZURE_CLIENT_ID"]
    let request = HTTPUpstreamRequest(
      .GET, "\(path)/metadata/identity/oauth2/token?\(CredentialHTTPClient.form(fields))",
      headers: ["Metadata": "true"])
    // Outside Azure, retries would use up the caller's time.
    return try await httpClient.json(from: origin, request, attempts: 1)
  }

  private func server(
    _ variable: String, or standard: String
  ) throws(CredentialError) -> (origin: HTTPOrigin, path: String) {
    guard let server = HTTPOrigin.parse(environment[variable] ?? standard) else {
      throw CredentialError("\(variable) is not an HTTP or HTTPS URL")
    }
    return server
  }
}
