/// The Redis keys of a buffered response stream: its events and its metadata. They share a hash
/// tag.
struct RedisStreamKeys: Sendable {
  let prefix: String

  func entries(of name: StreamName) -> String { "\(prefix)stream:{\(name.text)}" }

  func metadata(_ name: StreamName) -> String { "\(prefix)stream:{\(name.text)}:about" }

  func both(_ name: StreamName) -> [String] { [entries(of: name), metadata(name)] }

  /// The key that interrupts a replica's blocking read.
  func wakeupKey(_ replica: String) -> String { "\(prefix)stream-bell:{\(replica)}" }
}
