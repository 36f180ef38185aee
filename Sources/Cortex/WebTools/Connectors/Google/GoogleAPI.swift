import Agent
import Core
import JSON
import NIOHTTP1

/// A client for the Drive API (https://developers.google.com/workspace/drive/api/reference/rest/v3)
/// and the Sheets API (https://developers.google.com/workspace/sheets/api/reference/rest).
struct GoogleAPI: Sendable {
  let drive: ServiceAPI
  let sheets: ServiceAPI
  let tokens: GoogleTokenCache
  /// The account that files must be shared with, for error messages.
  let account: String

  /// Returns the response, whatever its status.
  func send(
    _ address: WebAddress, for file: DriveFile, limit: Int = ServiceAPI.maximumResponseBytes
  ) async throws -> WebResponse {
    var response = try await sendOnce(address, for: file, limit: limit)
    // The token may have been revoked, so retry with a new one.
    if response.status == 401 { response = try await sendOnce(address, for: file, limit: limit) }
    return response
  }

  private func sendOnce(
    _ address: WebAddress, for file: DriveFile, limit: Int
  ) async throws -> WebResponse {
    let token = try await tokens.token()
    var headers: HTTPHeaders = [:]
    if let key = file.resourceKey {
      headers.add(name: "x-goog-drive-resource-keys", value: "\(file.id)/\(key)")
    }
    let response = try await drive.send(
      WebRequest(
        .GET, address, headers: headers, credentials: ["authorization": "Bearer \(token)"],
        limit: limit))
    if response.status == 401 { await tokens.invalidate(token) }
    return response
  }

  /// `method` is appended to the file's path, as in `/export`.
  func get(
    _ method: String = "", of file: DriveFile, _ query: [(String, String)],
    limit: Int = ServiceAPI.maximumResponseBytes
  ) async throws -> WebResponse {
    let address = drive.address(
      "/files/\(file.id)\(method)", query + [("supportsAllDrives", "true")])
    let response = try await send(address, for: file, limit: limit)
    guard response.status == 200 else { throw failure(response) }
    return response
  }

  /// https://developers.google.com/workspace/drive/api/guides/handle-errors
  func failure(_ response: WebResponse) -> ToolError {
    let error = (try? drive.json(response))?["error"]
    let message = (error?["message"]?.string ?? "").oneLine()
    let reason = error?["errors"]?.array?.first?["reason"]?.string ?? ""
    switch (response.status, reason) {
    case (401, _):
      return ToolError(
        "Google rejected the credentials: the operator must renew them.")
    case (429, _),
      (403, _)
    where reason.lowercased().hasSuffix("limitexceeded")
      && reason != "exportSizeLimitExceeded":
      return drive.rateLimited(for: response.retryAfter)
    case (403, "exportSizeLimitExceeded"):
      return ToolError("This is too large: Google exports no more than 10 MB.")
    case (403, "accessNotConfigured"):
      return ToolError("Google's API is not enabled for the credentials in use: \(message)")
    case (403, _), (404, _):
      return ToolError("This does not exist on Google Drive, or is not shared with \(account).")
    case (500..., _): return drive.serverError(response)
    default: return ToolError("Google refused (\(response.status)): \(message)")
    }
  }
}
