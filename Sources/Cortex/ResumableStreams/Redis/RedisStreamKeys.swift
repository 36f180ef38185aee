/// Where things lie on Redis.
struct RedisStreamKeys: Sendable {
  /// In front of every key.
  let prefix: String

  func entries(of name: StreamName) -> String { "\(prefix)stream:{\(name.text)}" }

  func metadata(_ name: StreamName) -> String { "\(prefix)stream:{\(name.text)}:about" }

  func both(_ name: StreamName) -> [String] { [entries(of: name), metadata(name)] }

  /// What a replica watches for word that it should watch something else.
  func wakeupKey(_ replica: String) -> String { "\(prefix)stream-bell:{\(replica)}" }
}
