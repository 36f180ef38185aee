import LLMProtocols

/// An event of a stream that can be resumed: what is kept of it, and how it is sent.
enum ResumableEvent {
  /// The event without its id, which the buffer gives it.
  static func payload(_ event: ServerSentEvent) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(event.data.count + event.name.utf8.count + 32)
    ServerSentEventEncoder.append(name: event.name, data: event.data, to: &bytes)
    return bytes
  }

  /// The id comes first, the rest as it was kept.
  static func append(_ id: String, _ payload: some Collection<UInt8>, to output: inout [UInt8]) {
    output += "id: ".utf8
    output += id.utf8
    output.append(UInt8(ascii: "\n"))
    output += payload
  }
}
