/// The Redis keys of a buffered response stream. They share a hash tag.
struct RedisStreamKeys: Sendable {
  let prefix: String

  func entries(of name: StreamName) -> String { "\(prefix)stream:{\(name.text)}" }

  func metadata(_ name: StreamName) -> String { "\(prefix)stream:{\(name.text)}:about" }

  /// A string with the number of the last entry, so that one `MGET` can poll many streams.
  func lastNumber(of name: StreamName) -> String { "\(prefix)stream:{\(name.text)}:last" }

  func all(_ name: StreamName) -> [String] {
    [entries(of: name), metadata(name), lastNumber(of: name)]
  }
}
