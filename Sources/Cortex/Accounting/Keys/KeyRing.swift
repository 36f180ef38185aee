import Core
import JSON
import LLMProtocols
import Logging
import ServiceKit

/// The API keys that are valid now, from a file that is reloaded when it changes.
///
/// An invalid version of the file adds and changes nothing. But if it is still a list of keys, those
/// that it lacks are revoked and its blocks apply, so that a mistake in one entry keeps nobody in.
package final class KeyRing: Sendable {
  let file: ReloadingFile<APIKeys>
  /// The hashes in the latest version that had a list of keys, valid or not.
  private let listed = Observed<Set<SHA256Hash>>([])
  /// The revoked personal keys in that version.
  private let revocations = Observed<Set<SHA256Hash>>([])
  /// The users whom invalid versions have blocked since the last valid one.
  private let blocked = Observed(BlockList())

  /// - Parameters:
  ///   - budgetsRequire: The options that budgets in money need, if they are not set.
  ///   - issuers: A file without the teams that they may name is invalid.
  init(
    path: String, budgetsRequire: String? = nil, issuers: TokenIssuers? = nil, logger: Logger
  ) throws(FatalError) {
    file = try ReloadingFile(
      "keys file", path: path, limit: APIKeys.maximumBytes, logger: logger,
      parse: { [listed, revocations, blocked] bytes in
        let root = try? ConfigurationObject.root(of: bytes)
        if let entries = root?.member("keys"), entries.isArray {
          let hashes = Set(
            entries.elements.compactMap {
              $0.member("sha256")?.string.flatMap(SHA256Hash.init(parsing:))
            })
          listed.update { $0 = hashes }
          let revoked = Set(
            (root?.member("revoked")?.elements ?? []).compactMap {
              $0.string.flatMap(SHA256Hash.init(parsing:))
            })
          revocations.update { $0 = revoked }
        }
        do {
          var keys = try APIKeysReader.read(bytes, budgetsRequire: budgetsRequire)
          try issuers?.checkTeams(in: keys)
          keys.userPrefixes = issuers?.userPrefixes ?? []
          // Those of `keys` stay, because it is not in use yet.
          blocked.update { [latest = keys.blocked] in $0.formIntersection(latest) }
          return keys
        } catch {
          let names = (root?.member("users")?.members ?? [])
            .filter { $0.value.member("blocked")?.bool == true }.map(\.key)
          blocked.update { list in for name in names { list.insert(name) } }
          throw error
        }
      })
  }

  var current: APIKeys { file.value }

  /// Why the latest version of the file is not in use; nil if it is.
  package var failure: String? { file.failure }

  /// Returns the ID that `cortex-api keys list` shows, or showed, for a key that it has created.
  package static func id(of secret: String) -> String? {
    secret.hasPrefix(APIKeys.prefix) ? SHA256Hash(of: secret).abbreviation : nil
  }

  func blocks(_ name: String) -> Bool {
    current.blocked.contains(name) || blocked.current.contains(name)
  }

  /// The personal keys that the file revokes.
  var revoked: Set<SHA256Hash> { revocations.current }

  func revokes(_ hash: SHA256Hash) -> Bool { revoked.contains(hash) }

  /// Whether a secret is or was meant as an API key of this gateway.
  func recognizes(_ secret: String) -> Bool {
    secret.hasPrefix(APIKeys.prefix) || current.find(secret) != nil
  }

  /// Returns the entry of the key that a client has sent, or nil if the file lacks it.
  ///
  /// - Throws: Status 401 if the key is revoked or expired.
  func find(_ hash: SHA256Hash) throws(APIError) -> APIKey? {
    guard file.find({ $0.keys[hash] }) != nil else { return nil }
    return try key(withHash: hash)
  }

  /// Returns the entry that a key has now.
  ///
  /// - Throws: Status 401 if the key is revoked or expired.
  func key(withHash hash: SHA256Hash) throws(APIError) -> APIKey {
    guard let key = current.keys[hash], listed.current.contains(hash) else {
      throw .unauthenticated("The API key has been revoked.")
    }
    guard !key.isExpired(at: Int64(SystemTime().unixSeconds)) else {
      throw .unauthenticated("The API key has expired.")
    }
    return key
  }
}
