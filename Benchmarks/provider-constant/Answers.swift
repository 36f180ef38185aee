import Glibc
import NIOCore

/// The precomputed bytes of all responses.
struct Answers: Sendable {
  let completion: ByteBuffer
  let models: ByteBuffer
  /// The response head and the first chunk, which carries the role.
  let streamStart: ByteBuffer
  /// The finish reason, the usage and the stream terminator.
  let streamEnd: ByteBuffer
  let tokens: Int
  /// The interval between chunks, or `nil` to send as fast as the client reads.
  let interval: TimeAmount?

  /// The number of chunks per write when no rate is set.
  static let batchLength = 64
  private let token: ByteBuffer
  private let batch: ByteBuffer
  private let timestamps: Bool
  /// The bytes before and after the timestamp in a timestamped chunk.
  private let beforeTime: ByteBuffer
  private let afterTime: ByteBuffer

  private static let timeDigits = 16
  private static let start =
    #"{"id":"chatcmpl-constant","object":"chat.completion.chunk","#
    + #""created":1763800000,"model":"constant","choices":"#
  private static let counted = #""usage":{"prompt_tokens":256,"completion_tokens":"#

  init(_ options: Options) {
    tokens = options.tokens
    interval =
      options.tokensPerSecond > 0
      ? .nanoseconds(Int64(1_000_000_000 / options.tokensPerSecond)) : nil
    timestamps = options.timestamps
    completion = Self.response(
      #"{"id":"chatcmpl-constant","object":"chat.completion","created":1763800000,"#
        + #""model":"constant","choices":[{"index":0,"message":{"role":"assistant","#
        + #""content":"Hello there."},"finish_reason":"stop"}],"#
        + Self.counted + #"3,"total_tokens":259}}"#)
    models = Self.response(
      #"{"object":"list","data":[{"id":"constant","object":"model","created":1763800000,"#
        + #""owned_by":"constant"}]}"#)

    let head =
      "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream; charset=utf-8\r\n"
      + "Cache-Control: no-cache\r\nTransfer-Encoding: chunked\r\nx-request-id: req_constant\r\n\r\n"
    let role = Self.delta(#""role":"assistant","content":"""#)
    streamStart = ByteBuffer(string: head + Self.chunk(role))
    let finish = Self.start + #"[{"index":0,"delta":{},"finish_reason":"stop"}]}"#
    let usage =
      Self.start + "[]," + Self.counted + "\(tokens),\"total_tokens\":\(256 + tokens)}}"
    streamEnd = ByteBuffer(
      string: Self.chunk(finish) + Self.chunk(usage) + Self.chunk("[DONE]") + "0\r\n\r\n")

    token = ByteBuffer(string: Self.chunk(Self.delta(#""content":" token""#)))
    batch = ByteBuffer(repeating: token, count: Self.batchLength)
    let timed = Self.chunk(
      Self.delta(#""content":""# + String(repeating: "0", count: Self.timeDigits) + #" ""#))
    let parts = timed.split(separator: String(repeating: "0", count: Self.timeDigits))
    beforeTime = ByteBuffer(string: String(parts.first ?? ""))
    afterTime = ByteBuffer(string: String(parts.last ?? ""))
  }

  /// Returns the given number of content chunks, at most `batchLength`.
  func chunks(_ count: Int) -> ByteBuffer {
    if !timestamps {
      return batch.getSlice(at: 0, length: token.readableBytes * count) ?? ByteBuffer()
    }
    var buffer = ByteBuffer()
    for _ in 0..<count {
      buffer.writeImmutableBuffer(beforeTime)
      let time = String(Self.microseconds)
      buffer.writeRepeatingByte(0x30, count: max(Self.timeDigits - time.utf8.count, 0))
      buffer.writeString(time)
      buffer.writeImmutableBuffer(afterTime)
    }
    return buffer
  }

  private static var microseconds: Int {
    var time = timespec()
    clock_gettime(CLOCK_MONOTONIC, &time)
    return time.tv_sec * 1_000_000 + time.tv_nsec / 1000
  }

  private static func response(_ json: String) -> ByteBuffer {
    ByteBuffer(
      string: "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"
        + "Content-Length: \(json.utf8.count)\r\nx-request-id: req_constant\r\n\r\n\(json)")
  }

  private static func delta(_ fields: String) -> String {
    start + #"[{"index":0,"delta":{"# + fields + #"},"finish_reason":null}]}"#
  }

  /// Encodes one event as an HTTP chunk.
  private static func chunk(_ data: String) -> String {
    let event = "data: \(data)\n\n"
    return "\(String(event.utf8.count, radix: 16))\r\n\(event)\r\n"
  }
}

extension ByteBuffer {
  fileprivate init(repeating buffer: ByteBuffer, count: Int) {
    self.init()
    reserveCapacity(buffer.readableBytes * count)
    for _ in 0..<count { writeImmutableBuffer(buffer) }
  }
}
