import LLMProtocols

/// Encodes the events of a resumable stream, for the buffer and for the wire.
enum ResumableEvent {
  /// Encodes an event without an ID, which the buffer assigns.
  static func payload(_ event: ServerSentEvent) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(event.data.count + event.name.utf8.count + 32)
    ServerSentEventEncoder.append(ServerSentEvent(name: event.name, data: event.data), to: &bytes)
    return bytes
  }

  /// Appends an `id` line and a payload from the buffer.
  static func append(_ id: String, _ payload: [UInt8], to output: inout [UInt8]) {
    if output.isEmpty { output.reserveCapacity(id.utf8.count + payload.count + 5) }
    output += "id: ".utf8
    output += id.utf8
    output.append(UInt8(ascii: "\n"))
    output += payload
  }
}
