import Accounting
import JSON
import LLMProtocols
import NIOHTTP1
import Providers

/// Serves `GET` and `POST /v1/keys`, and `DELETE /v1/keys/ID`.
struct PersonalKeysHandler: Sendable {
  let accountant: Accountant

  func respond(to context: RequestContext) async throws -> Response {
    guard let keys = accountant.personalKeys else {
      throw APIError.forbidden("Personal keys need sign-in: the operator must set --jwt-issuer.")
    }
    let caller = context.caller
    let body: JSONValue
    switch context.call.method {
    case .POST:
      try await accountant.countKeyRequest(to: "create", of: caller)
      let name = try await context.parseBody { bytes, limits throws(APIError) in
        try Self.name(in: bytes, limits: limits)
      }
      body = try await keys.create(named: name, for: caller)
    case .DELETE:
      try await accountant.countKeyRequest(to: "revoke", of: caller)
      body = try await keys.revoke(String(context.call.path.dropFirst("keys/".count)), for: caller)
    default:
      try await accountant.countKeyRequest(to: "list", of: caller)
      body = try await keys.list(for: caller)
    }
    var response = Response.json(body.encoded)
    response.headers.append(("cache-control", "no-store"))
    return response
  }

  /// Refuses other fields, because a client that sends a limit would rely on it.
  private static func name(in bytes: [UInt8], limits: RequestLimits) throws(APIError) -> String? {
    if bytes.isEmpty { return nil }
    let body = try RequestBody(parsing: bytes, limits: limits)
    if let other = body.root.members.first(where: { $0.key != "name" }) {
      throw .invalidRequest(
        "A personal key has only a name. Its limits are yours, and your team sets its lifetime.",
        param: String(other.key.unicodeScalars.prefix(64)))
    }
    return try body.string("name")
  }
}
