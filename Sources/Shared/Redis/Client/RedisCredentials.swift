/// A user name and password. Descriptions and mirrors are redacted.
package struct RedisCredentials: Sendable, Hashable {
  /// The ACL user; nil for the default one.
  package let username: String?
  package let password: String

  package init(username: String? = nil, password: String) {
    self.username = username
    self.password = password
  }

  /// Compares bytes, as Redis does. `String` would equate different spellings of a character.
  package static func == (a: Self, b: Self) -> Bool {
    (a.username == nil) == (b.username == nil)
      && (a.username ?? "").utf8.elementsEqual((b.username ?? "").utf8)
      && a.password.utf8.elementsEqual(b.password.utf8)
  }

  /// The `AUTH` command that logs in with these credentials.
  package var authCommand: RESPCommand {
    guard let username else { return RESPCommand("AUTH", .string(password)) }
    return RESPCommand("AUTH", .string(username), .string(password))
  }
}

extension RedisCredentials: CustomStringConvertible, CustomDebugStringConvertible,
  CustomReflectable
{
  package var description: String { "(redacted)" }
  package var debugDescription: String { description }
  package var customMirror: Mirror { Mirror(self, children: [:]) }
}
