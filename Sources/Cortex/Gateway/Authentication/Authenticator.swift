import Glibc
import LLMProtocols
import NIOHTTP1
import ServiceKit

/// Finds out who asks: by what the mesh in front says, or by a key.
struct Identification: Sendable {
  /// The header that a mesh in front of this server sets, and clients cannot.
  static let userHeader = "x-auth-request-user"
  private static let longestName = 256

  let trustsUserHeader: Bool
  let keys: ReloadingFile<APIKeys>?
  let allowsAnonymous: Bool
  /// Whether pages of other servers may ask in the name of whoever looks at them: there is nothing
  /// that tells who does.
  var refusesPages = false
  /// In seconds since 1970.
  var now: @Sendable () -> Int64 = { Int64(time(nil)) }

  /// - Throws: 401 without a credential that is known, where one is needed.
  func caller(of headers: HTTPHeaders) throws(APIError) -> Caller {
    if trustsUserHeader, let user = try user(headers) { return user }
    guard let keys else {
      guard !refusesPages || !headers.contains(name: "origin") else {
        throw .forbidden(
          "Pages of other servers may not use this one: start it with keys, or --allow-anonymous.")
      }
      guard allowsAnonymous else {
        throw .unauthenticated("The mesh in front of this server has not said who you are.")
      }
      return .anonymous
    }
    guard let key = Self.key(headers) else {
      guard allowsAnonymous else {
        throw .unauthenticated("A key is needed: Authorization: Bearer KEY.")
      }
      return .anonymous
    }
    // A key that is new in the file is known at once.
    guard let known = keys.value.find(key) ?? (keys.refresh() ? keys.value.find(key) : nil) else {
      throw .unauthenticated("The key is not known here.")
    }
    guard !known.isExpired(at: now()) else {
      throw .unauthenticated("The key has expired.")
    }
    return Caller(
      name: known.owner, budget: known.budget, models: known.models,
      tokenLimit: known.tokenLimit)
  }

  private func user(_ headers: HTTPHeaders) throws(APIError) -> Caller? {
    let names = headers[Self.userHeader]
    guard let name = names.first, !name.isEmpty || names.count > 1 else { return nil }
    guard names.count == 1 else {
      throw .invalidRequest("X-Auth-Request-User is there more than once.")
    }
    guard name.utf8.count <= Self.longestName else {
      throw .invalidRequest("X-Auth-Request-User is longer than \(Self.longestName) bytes.")
    }
    return Caller(name: name, budget: "user:\(name)")
  }

  /// As OpenAI's, Anthropic's and Azure's clients send it.
  private static func key(_ headers: HTTPHeaders) -> String? {
    if let field = headers.first(name: "authorization") {
      let halves = field.split(separator: " ", maxSplits: 1)
      guard halves.count == 2, halves[0].lowercased() == "bearer" else { return nil }
      return String(halves[1].drop { $0 == " " })
    }
    return headers.first(name: "x-api-key") ?? headers.first(name: "api-key")
  }
}
