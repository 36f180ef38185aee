import LLMProtocols
import NIOCore
import Testing
import WebSocket

@testable import Providers
@testable import Streaming

@Suite struct RealtimeSessionTests {
  private static let done =
    #"{"type":"response.done","response":{"usage":{"input_tokens":5,"output_tokens":2,"total_tokens":7}}}"#

  /// Feeds messages to a meter in chunks of `pieces` bytes.
  private func meter(_ messages: ByteBuffer, pieces: Int) throws -> RealtimeMeter {
    var meter = RealtimeMeter()
    var scanner = WebSocketFrameScanner(sentBy: .server, maximumMessageBytes: 1 << 30)
    var rest = messages
    var waiting = ByteBuffer()
    while let part = rest.readSlice(length: min(pieces, rest.readableBytes)), part.readableBytes > 0
    {
      waiting.writeImmutableBuffer(part)
      while let piece = try scanner.next(&waiting) { meter.observe(piece) }
    }
    return meter
  }

  @Test(arguments: [1, 3, 1000])
  func sumsTheUsageOfAllResponses(_ pieces: Int) throws {
    var messages = ByteBuffer()
    messages.writeFrame(.text, Self.done)
    messages.writeFrame(.text, #"{"type":"response.output_text.delta","delta":"response.done"}"#)
    messages.writeFrame(.binary, Self.done)
    messages.writeFrame(.text, "no JSON, response.done")
    // A fragmented message with a ping in between.
    messages.writeFrame(.text, String(Self.done.prefix(20)), isFinal: false)
    messages.writeFrame(.ping, "response.done")
    messages.writeFrame(.continuation, String(Self.done.dropFirst(20)))
    let meter = try meter(messages, pieces: pieces)
    #expect(meter.usage?.input == 10)
    #expect(meter.usage?.output == 4)
    #expect(meter.skippedEvents == 0)
    #expect(meter.usage?.total == 14)
  }

  @Test func estimatesAnUnfinishedResponse() throws {
    let audio = String(repeating: "A", count: 64_000)
    var messages = ByteBuffer()
    messages.writeFrame(.text, #"{"type":"response.output_text.delta","delta":"a"}"#)
    messages.writeFrame(.text, Self.done)
    messages.writeFrame(.text, #"{"type":"response.created","response":{}}"#)
    messages.writeFrame(.text, #"{"type":"response.output_audio_transcript.delta","delta":"a"}"#)
    messages.writeFrame(.text, #"{"type":"response.output_audio.delta","delta":"\#(audio)"}"#)
    messages.writeFrame(.text, #"{"type":"conversation.item.added","item":{"id":"i"}}"#)
    let meter = try meter(messages, pieces: 1000)
    #expect(meter.usage?.total == 7)
    #expect(meter.reading?.isEstimate == true)
    // One second of audio and one word.
    #expect(meter.reading?.usage.output == 2 + 22)
    #expect(meter.reading?.usage.total == 29)
  }

  @Test(arguments: 0...3)
  func aTranscriptionDoesNotEndTheEstimate(position: Int) throws {
    let delta = #"{"type":"response.output_text.delta","delta":"a"}"#
    let transcription =
      #"{"type":"conversation.item.input_audio_transcription.completed","#
      + #""usage":{"input_tokens":5,"output_tokens":2,"total_tokens":7}}"#
    var events = [delta, delta, delta]
    events.insert(transcription, at: position)
    var messages = ByteBuffer()
    for event in events { messages.writeFrame(.text, event) }
    #expect(try meter(messages, pieces: 1000).reading?.usage.total == 7 + 3)
  }

  @Test func skipsOversizedMessages() throws {
    let long = String(repeating: "x", count: RealtimeMeter.maximumMessageBytes)
    var messages = ByteBuffer()
    messages.writeFrame(.text, #"{"type":"response.done","x":"\#(long)"}"#)
    messages.writeFrame(.text, #"{"type":"response.output_audio.delta","delta":"\#(long)"}"#)
    messages.writeFrame(.text, Self.done)
    for pieces in [100, 1 << 22] {
      let meter = try meter(messages, pieces: pieces)
      #expect(meter.skippedEvents == 1)
      #expect(meter.usage?.total == 7)
    }
  }
}

extension ByteBuffer {
  mutating func writeFrame(
    _ opcode: WebSocketOpcode, _ text: String, isFinal: Bool = true, mask: UInt32? = nil
  ) {
    var payload = ByteBuffer(string: text)
    let key = mask.map { WebSocketMaskKey($0) }
    WebSocketFrameHeader(
      isFinal: isFinal, opcode: opcode, maskKey: key, length: payload.readableBytes
    ).write(to: &self)
    key?.apply(to: &payload, at: 0)
    writeImmutableBuffer(payload)
  }
}
