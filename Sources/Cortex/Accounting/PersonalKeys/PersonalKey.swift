import Core
import JSON
import LLMProtocols
import Logging

/// An API key that a person has made with their token. It has no limits of its own, only those of its owner.
final class PersonalKey: Sendable {
  static let defaultDays = 30
  static let maximumDays = 3650
  static let allowedName =
    "1 to 64 ASCII letters, digits, dots, hyphens or underscores, must start with a letter or a digit, "
    + "and must not resemble a key or its ID"

  let keyHash: SHA256Hash
  let owner: String
  /// Its name, or else the start of its hash.
  let label: String
  /// The prefix of the issuer that has signed the owner in. Empty for the first issuer.
  let userPrefix: String
  /// Unix times in seconds. The key ends before `expiry` if its team has shortened the lifetime since.
  let creation: Int
  let expiry: Int

  init(
    keyHash: SHA256Hash, owner: String, label: String, userPrefix: String, creation: Int,
    expiry: Int
  ) {
    self.keyHash = keyHash
    self.owner = owner
    self.label = label
    self.userPrefix = userPrefix
    self.creation = creation
    self.expiry = expiry
  }

  /// Reads a ``record``.
  convenience init?(keyHash: SHA256Hash, record: JSONNode) {
    guard let owner = record.member("owner")?.string, let label = record.member("name")?.string,
      let userPrefix = record.member("user_prefix")?.string,
      let creation = record.member("created_at")?.integer,
      let expiry = record.member("expires_at")?.integer, (0...1 << 40).contains(creation)
    else { return nil }
    self.init(
      keyHash: keyHash, owner: owner, label: label, userPrefix: userPrefix, creation: creation,
      expiry: expiry)
  }

  /// What a store keeps under the hash.
  var record: JSONValue {
    [
      "owner": .string(owner), "name": .string(label), "user_prefix": .string(userPrefix),
      "created_at": .whole(creation), "expires_at": .whole(expiry),
    ]
  }

  var logMetadata: Logger.Metadata {
    ["user": "\(owner)", "key": "\(label)", "id": "\(keyHash.abbreviation)"]
  }

  /// The key in the form of an entry of the keys file.
  var entry: APIKey {
    APIKey(
      entryNumber: 0, keyHash: keyHash, owner: owner, label: label, limits: Limits(),
      requestsPerMinute: nil, tokenLimit: nil, expiry: nil, userHeader: nil, personal: self)
  }

  /// Whether a key may have this name. Names are logged, are part of a URL, and stand in place of an ID.
  static func isValid(name: String) -> Bool {
    let resemblesID = name.utf8.count == 12 && name.utf8.allSatisfy { $0.hexDigitValue != nil }
    let hasKey = Array(name.utf8).position(of: Array(APIKeys.prefix.utf8), from: 0) != nil
    return isNameOrID(name) && !resemblesID && !hasKey
  }

  /// Whether a text has the length and the characters of a name or an ID.
  static func isNameOrID(_ text: String) -> Bool {
    text.utf8.count <= 64 && text.utf8.first?.isAlphanumeric(or: "") == true
      && text.utf8.allSatisfy { $0.isAlphanumeric(or: "._-") }
  }

  /// Returns the Unix time from which the key is invalid, if its team's keys last for `days`.
  func end(after days: Int?) -> Int { days.map { min(expiry, creation + $0 * 86_400) } ?? expiry }

  /// Checks that the owner could make this key now.
  ///
  /// - Parameter claimedTeams: The groups in the owner's latest token.
  /// - Throws: Status 403 if the owner is not admitted or their team allows no personal keys, or 401 if the key
  ///   has expired.
  func checkUse(in team: String?, claimedTeams: [String]?, file: APIKeys) throws(APIError) {
    guard file.admits(owner, claiming: claimedTeams), file.userPrefix(of: owner) ?? "" == userPrefix
    else {
      throw .forbidden(
        "The owner of this API key, \(owner), is not admitted. If a team in your token admits you, "
          + "make one request with that token.")
    }
    let days = try file.personalKeyDays(of: team)
    guard SystemTime().unixSeconds < end(after: days) else {
      throw .unauthenticated("The API key has expired.")
    }
  }
}
