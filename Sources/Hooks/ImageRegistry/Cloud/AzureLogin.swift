import CloudCredentials
import Core
import FoundationEssentials
import HTTPClient
import JSON
import NIOCore
import NIOHTTP1
import ServiceKit

/// Gets passwords for Azure Container Registry with a workload identity or a managed identity.
///
/// The registry exchanges a token of Microsoft Entra ID for a password of its own. See
/// https://github.com/Azure/acr/blob/main/docs/AAD-OAuth.md.
struct AzureLogin: Sendable {
  /// A token for this audience cannot manage Azure resources.
  private static let audience = "https://containerregistry.azure.net"
  /// The user name that marks a password as a refresh token.
  private static let user = "00000000-0000-0000-0000-000000000000"

  let environment: [String: String]
  let httpClient: CredentialHTTPClient
  let time: any TimeSource

  func password(host: String) async throws(CredentialError) -> CloudPassword {
    let entra =
      if let file = environment["AZURE_FEDERATED_TOKEN_FILE"] {
        try await workloadIdentity(tokenFile: file)
      } else {
        try await managedIdentity()
      }
    let fields = [
      "grant_type": "access_token", "service": host,
      "access_token": try entra.token("access_token"),
    ]
    let response = try await post(
      fields, to: HTTPOrigin(usesTLS: true, host: host), path: "/oauth2/exchange")
    let token = try response.token("refresh_token")
    return CloudPassword(
      Data("\(Self.user):\(token)".utf8), lifetime: entra.seconds("expires_in"),
      now: time.unixSeconds)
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
      "scope": "\(Self.audience)/.default",
    ]
    return try await post(
      fields, to: origin, path: "\(path)/\(PercentEncoding.encode(tenant))/oauth2/v2.0/token")
  }

  private func managedIdentity() async throws(CredentialError) -> JSONNode {
    let (origin, path) = try server(
      "AZURE_POD_IDENTITY_AUTHORITY_HOST", or: "http://169.254.169.254")
    var fields = ["api-version": "2018-02-01", "resource": Self.audience]
    fields["client_id"] = environment["AZURE_CLIENT_ID"]
    let request = HTTPUpstreamRequest(
      .GET, "\(path)/metadata/identity/oauth2/token?\(Self.form(fields))",
      headers: ["Metadata": "true"])
    // Outside Azure, retries would use up the admission's time.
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

  private func post(
    _ fields: [String: String], to origin: HTTPOrigin, path: String
  ) async throws(CredentialError) -> JSONNode {
    let request = HTTPUpstreamRequest(
      .POST, path, headers: ["Content-Type": "application/x-www-form-urlencoded"],
      body: .bytes([ByteBuffer(string: Self.form(fields))]), isIdempotent: true)
    return try await httpClient.json(from: origin, request)
  }

  private static func form(_ fields: [String: String]) -> String {
    fields.map { "\($0)=\(PercentEncoding.encode($1))" }.sorted().joined(separator: "&")
  }
}
