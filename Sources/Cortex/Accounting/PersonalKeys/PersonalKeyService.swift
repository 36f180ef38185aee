import Core
package import JSON
package import LLMProtocols
import Logging

/// Creates, lists and revokes the personal keys of someone who has signed in with a token.
///
/// Each method returns the body of a response. It throws status 403 for any other caller, so that a key cannot
/// make further keys, and 503 if the store is unavailable.
package struct PersonalKeyService: Sendable {
  static let maximumPerOwner = 10
  /// Each replica has a copy of all keys.
  static let maximumKeys = 20_000

  let store: any PersonalKeyStore
  let cache: PersonalKeyCache
  let file: KeyRing
  /// What the operator must set for keys to outlast a restart. Nil if they do.
  var missingStorage: String?
  var time: any TimeSource = SystemTime()
  let logger: Logger

  /// Creates a key. The result is the only place that has its secret.
  ///
  /// - Throws: Status 403 unless the caller's team allows it, 400 for an invalid name, or 409 if the name is in
  ///   use or the caller has too many keys.
  package func create(named name: String?, for caller: Caller) async throws(APIError) -> JSONValue {
    try requireToken(caller)
    let days = try file.current.personalKeyDays(of: caller.team)
    if let name, !PersonalKey.isValid(name: name) {
      throw .invalidRequest("The name must be \(PersonalKey.allowedName).", param: "name")
    }
    if let missingStorage {
      throw .unavailable("Personal keys, like budgets, require \(missingStorage).")
    }
    let others = try await removeExpiredKeys(of: caller)
    let isInFile = file.current.keys.values.contains { $0.owner == caller.name && $0.label == name }
    if isInFile || others.contains(where: { $0.owner == caller.name && $0.label == name }) {
      throw Self.conflict("You already have a key with this name.", code: "key_name_in_use")
    }
    guard others.count < Self.maximumKeys else {
      throw Self.conflict(
        "The gateway has its limit of \(Self.maximumKeys) personal keys.", code: "too_many_keys")
    }
    let secret = APIKeys.prefix + RandomID().text
    let hash = SHA256Hash(of: secret)
    let now = time.unixSeconds
    let key = PersonalKey(
      keyHash: hash, owner: caller.name, label: name ?? hash.abbreviation,
      userPrefix: file.current.userPrefix(of: caller.name) ?? "", creation: now,
      expiry: now + days * 86_400)
    let isAdded: Bool
    do {
      isAdded = try await store.add(key, limit: Self.maximumPerOwner)
    } catch {
      throw failure("The key was not created, because its store is unavailable.", error)
    }
    guard isAdded else {
      throw Self.conflict(
        "You have \(Self.maximumPerOwner) keys, which is the limit. Revoke one first.",
        code: "too_many_keys")
    }
    logger.notice("A personal key was created", metadata: key.logMetadata)
    var body = description(of: key, for: caller)
    body["key"] = .string(secret)
    return body
  }

  /// Lists the caller's keys, the oldest first.
  package func list(for caller: Caller) async throws(APIError) -> JSONValue {
    let keys = try await keys(of: caller).sorted {
      ($0.creation, $0.label) < ($1.creation, $1.label)
    }
    return ["object": "list", "data": .array(keys.map { description(of: $0, for: caller) })]
  }

  /// Revokes the caller's key that has this ID, name or secret, and returns once the store cannot undo that.
  ///
  /// - Throws: Status 404 if there is none, 403 for a key of the file, or 503 if the revocation is not confirmed.
  package func revoke(_ text: String, for caller: Caller) async throws(APIError) -> JSONValue {
    let hash = SHA256Hash(of: text)
    func isNamed(_ key: APIKey) -> Bool {
      key.keyHash == hash || key.keyHash.abbreviation == text || key.label == text
    }
    // Simultaneous requests can give two keys one name.
    let matches = try await keys(of: caller).filter { isNamed($0.entry) }
    let ownInFile = file.current.keys.values.filter { $0.owner == caller.name }
    if matches.isEmpty, ownInFile.contains(where: isNamed) {
      throw .forbidden(
        "This key is in the keys file, so only the operator can revoke it, with `cortex-api keys revoke`."
      )
    }
    let hashes = matches.map(\.keyHash)
    do {
      if !hashes.isEmpty {
        try await store.remove(hashes)
        cache.noteRemoval(of: hashes)
      }
      for key in matches { logger.notice("A personal key was revoked", metadata: key.logMetadata) }
      // Also without a key, because this may repeat a revocation that was not confirmed.
      try await store.confirmRemoval(of: hashes)
    } catch {
      throw failure(
        "The revocation is not confirmed, because the store has not saved or replicated it. Try again.",
        error)
    }
    guard let key = matches.first else {
      throw APIError(
        status: 404,
        ErrorObject(
          "You have no key with this ID or name, or it is already revoked.",
          type: "invalid_request_error", code: "not_found"))
    }
    var body = description(of: key, for: caller)
    body["deleted"] = true
    return body
  }

  private func requireToken(_ caller: Caller) throws(APIError) {
    if caller.token != nil { return }
    throw .forbidden("To manage your keys, send a token of your identity provider and no API key.")
  }

  private func keys(of caller: Caller) async throws(APIError) -> [PersonalKey] {
    try requireToken(caller)
    try await cache.refresh()
    return cache.all.filter { $0.owner == caller.name }
  }

  /// Makes room, and returns the keys of all owners that are left.
  private func removeExpiredKeys(of caller: Caller) async throws(APIError) -> [PersonalKey] {
    try await cache.refresh()
    let now = time.unixSeconds
    let days = try? file.current.personalKeyDays(of: caller.team)
    var keys = cache.all
    let firstExpired = keys.partition { $0.end(after: $0.owner == caller.name ? days : nil) <= now }
    do {
      if firstExpired < keys.count { try await store.remove(keys[firstExpired...].map(\.keyHash)) }
    } catch {
      throw failure("The key was not created, because its store is unavailable.", error)
    }
    return Array(keys[..<firstExpired])
  }

  private func description(of key: PersonalKey, for caller: Caller) -> JSONValue {
    let days = try? file.current.personalKeyDays(of: caller.team)
    return [
      "object": "api_key", "id": .string(key.keyHash.abbreviation), "name": .string(key.label),
      "created_at": .whole(key.creation), "expires_at": .whole(key.end(after: days)),
    ]
  }

  /// Logs the cause, which can name the store's address, and returns the error for the client.
  private func failure(_ message: String, _ cause: any Error) -> APIError {
    logger.warning("A change of personal keys has failed", metadata: ["reason": "\(cause)"])
    return .unavailable(message)
  }

  private static func conflict(_ message: String, code: String) -> APIError {
    APIError(status: 409, ErrorObject(message, type: "invalid_request_error", code: code))
  }
}
