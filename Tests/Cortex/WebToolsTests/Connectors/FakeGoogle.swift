import Agent
import Core
import Crypto
import CryptoExtras
import FoundationEssentials
import JSON
import NIOHTTP1
import TestSupport
import WebTools

/// A strict fake of Google's token, Drive and Sheets APIs, with a manual clock.
final class FakeGoogle: Sendable {
  /// A Drive file.
  struct File: Sendable {
    /// The file's JSON metadata.
    var metadata: String
    /// Contents by export type, or "media".
    var contents: [String: [UInt8]] = [:]
    var resourceKey: String?
  }

  struct State: Sendable {
    /// The expiry of each token.
    var tokens: [String: Int64] = [:]
    var files: [String: File] = [:]
    /// Sheets API responses by path.
    var sheets: [String: String] = [:]
    /// Overrides the response for a path.
    var errorOverrides: [String: (status: Int, headers: HTTPHeaders, body: String)] = [:]
    /// The forms of the token requests.
    var forms: [[String: String]] = []
  }

  static let email = "reader@project.iam.gserviceaccount.com"
  private static let tokenAddress = "https://oauth2.googleapis.com/token"

  let time = ManualTime(unixSeconds: 1_800_000_000)
  let state = Observed(State())
  let key: _RSA.Signing.PrivateKey

  /// Shared by all tests, because generating a key takes a second.
  private static let newKey = Result { try _RSA.Signing.PrivateKey(keySize: .bits2048) }

  init() throws { key = try Self.newKey.get() }

  /// A service account key file.
  func keyFile(_ changes: [String: JSONValue?] = [:]) -> [UInt8] {
    var file: JSONValue = [
      "type": "service_account", "project_id": "project", "private_key_id": "k1",
      "private_key": .string(key.pkcs8PEMRepresentation), "client_email": .string(Self.email),
      "token_uri": .string(Self.tokenAddress),
    ]
    for (name, value) in changes { file[name] = value }
    return file.encoded
  }

  var client: FakeWebClient { FakeWebClient { self.payload($0) } }

  func connector(_ client: FakeWebClient, _ credentials: GoogleCredentials? = nil) throws
    -> GoogleDriveConnector
  {
    let account = try GoogleServiceAccount(parsing: keyFile())
    return GoogleDriveConnector(
      client: client, credentials: credentials ?? .serviceAccount(account),
      time: time)
  }

  func open(_ text: String) async throws -> ToolResult { try await connector(client).open(text) }

  func failure(of text: String) async throws -> String {
    try await connector(client).failure(of: text)
  }

  // MARK: Responses

  private func payload(_ request: WebRequest) -> WebResponse {
    let path = request.address.path
    if let refusal = state.current.errorOverrides[path] {
      return request.payload(refusal.body, status: refusal.status, refusal.headers)
    }
    if request.address.description == Self.tokenAddress { return token(request) }
    let now = Int64(time.unixSeconds)
    let token = request.credentials["authorization"].first?.dropFirst("Bearer ".count) ?? ""
    guard let end = state.current.tokens[String(token)], now < end else {
      return refuse(request, 401, "authError")
    }
    switch "\(request.address.origin)" {
    case "https://www.googleapis.com" where path.hasPrefix("/drive/v3/files"):
      return drive(
        request, path.dropFirst("/drive/v3/files".count).split(separator: "/").map(String.init))
    case "https://sheets.googleapis.com":
      return state.current.sheets[path].map { request.payload($0) }
        ?? refuse(request, 404, "notFound")
    default: return request.payload("a token went to a stranger", status: 500)
    }
  }

  private func refuse(_ request: WebRequest, _ status: Int, _ reason: String) -> WebResponse {
    request.payload(
      #"{"error": {"code": \#(status), "message": "It is \#(reason).", "errors": [{"reason": "\#(reason)"}]}}"#,
      status: status)
  }

  private func drive(_ request: WebRequest, _ parts: [String]) -> WebResponse {
    let fields = request.fields
    // Without it files in shared drives are not found.
    guard fields["supportsAllDrives"] == "true" else { return refuse(request, 404, "notFound") }
    guard let id = parts.first else { return list(request, fields) }
    guard let file = state.current.files[id],
      file.resourceKey == nil
        || request.headers["x-goog-drive-resource-keys"] == ["\(id)/\(file.resourceKey ?? "")"]
    else { return refuse(request, 404, "notFound") }
    switch (parts.dropFirst().first, fields["alt"]) {
    case ("export"?, _):
      guard let bytes = file.contents[fields["mimeType"] ?? ""] else {
        return refuse(request, 400, "badRequest")
      }
      return request.payload(bytes, type: fields["mimeType"] ?? "")
    case (nil, "media"?):
      guard let bytes = file.contents["media"] else {
        return refuse(request, 403, "fileNotDownloadable")
      }
      return request.payload(bytes, type: "application/octet-stream")
    default: return request.payload("{\(file.metadata)}")
    }
  }

  /// Every folder lists all files, two per page.
  private func list(_ request: WebRequest, _ fields: [String: String]) -> WebResponse {
    guard fields["q"]?.hasSuffix("' in parents and trashed = false") == true,
      fields["includeItemsFromAllDrives"] == "true"
    else { return refuse(request, 400, "badRequest") }
    let start = fields["pageToken"].flatMap { Int($0.dropFirst()) } ?? 0
    let files = state.current.files.sorted { $0.key < $1.key }.map { "{\($0.value.metadata)}" }
    let page = files.dropFirst(start).prefix(2).joined(separator: ",")
    let next = start + 2 < files.count ? #", "nextPageToken": "~\#(start + 2)""# : ""
    return request.payload(#"{"files": [\#(page)]\#(next)}"#)
  }

  // MARK: Tokens

  private func token(_ request: WebRequest) -> WebResponse {
    let form = WebRequest.fields(String(decoding: request.body ?? [], as: UTF8.self))
    guard request.method == .POST, request.credentials.isEmpty,
      request.headers["content-type"] == ["application/x-www-form-urlencoded"],
      isAllowed(form, now: Int64(time.unixSeconds))
    else { return request.payload(#"{"error": "invalid_grant"}"#, status: 400) }
    return state.update { state in
      state.forms.append(form)
      let token = "ya29.\(state.forms.count)"
      state.tokens[token] = Int64(time.unixSeconds) + 3600
      return request.payload(
        #"{"access_token": "\#(token)", "expires_in": 3599, "token_type": "Bearer"}"#)
    }
  }

  private func isAllowed(_ form: [String: String], now: Int64) -> Bool {
    switch form["grant_type"] {
    case "refresh_token":
      form["refresh_token"] == "1//r" && form["client_id"] == "id" && form["client_secret"] == "s&="
    case "urn:ietf:params:oauth:grant-type:jwt-bearer":
      isSigned(form["assertion"] ?? "", now: now)
    default: false
    }
  }

  private func isSigned(_ token: String, now: Int64) -> Bool {
    let parts = token.split(separator: ".", omittingEmptySubsequences: false)
    let bytes = parts.compactMap(Self.decode)
    guard parts.count == 3, bytes.count == 3, let header = try? JSONValue(parsing: bytes[0]),
      let claims = try? JSONValue(parsing: bytes[1]), let start = claims["iat"]?.integer,
      let end = claims["exp"]?.integer
    else { return false }
    let signed = SHA256.hash(data: Array("\(parts[0]).\(parts[1])".utf8))
    return header == ["alg": "RS256", "typ": "JWT", "kid": "k1"]
      && key.publicKey.isValidSignature(
        .init(rawRepresentation: bytes[2]), for: signed, padding: .insecurePKCS1v1_5)
      && claims["iss"]?.string == Self.email && claims["aud"]?.string == Self.tokenAddress
      && claims["scope"]?.string == "https://www.googleapis.com/auth/drive.readonly"
      && abs(Int64(start) - now) < 300 && end > start && end - start <= 3600
  }

  private static func decode(_ text: Substring) -> [UInt8]? {
    guard !text.contains(where: { "+/=".contains($0) }) else { return nil }
    let padding = String(repeating: "=", count: (4 - text.utf8.count % 4) % 4)
    let base64 = text.replacing("-", with: "+").replacing("_", with: "/") + padding
    return Data(base64Encoded: String(base64)).map { Array($0) }
  }
}
