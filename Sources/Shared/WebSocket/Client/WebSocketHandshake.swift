import NIOCore
import NIOHTTP1

/// The client's side of the opening handshake (RFC 6455, section 4.1).
struct WebSocketHandshake: Sendable {
  enum Outcome {
    case needsMore
    case accepted(subprotocol: String?)
    case refused(WebSocketError.Refusal)
  }

  private static let maximumInterimAnswers = 16

  private let key: String
  private let subprotocols: [String]
  private let maximumHeadBytes: Int
  private let maximumBodyBytes: Int
  private var interimAnswers = 0
  /// Bytes at the front in which no head ends.
  private var scanned = 0
  /// The head of a refusal whose body is awaited.
  private var refusal: (status: Int, headers: HTTPHeaders, body: RefusalBody)?

  init(key: String = WebSocketKey.random(), _ configuration: WebSocketConfiguration) {
    self.key = key
    subprotocols = configuration.subprotocols
    maximumHeadBytes = configuration.maximumHeadBytes
    maximumBodyBytes = configuration.maximumRefusalBytes
  }

  func request(to url: WebSocketURL, headers: HTTPHeaders) -> ByteBuffer {
    var lines = ["GET \(url.target) HTTP/1.1"]
    if !headers.contains(name: "host") { lines.append("Host: \(url.authority)") }
    lines += ["Upgrade: websocket", "Connection: Upgrade"]
    lines += ["Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: \(key)"]
    if !subprotocols.isEmpty {
      lines.append("Sec-WebSocket-Protocol: \(subprotocols.joined(separator: ", "))")
    }
    for (name, value) in headers { lines.append("\(name): \(value)") }
    return ByteBuffer(string: lines.joined(separator: "\r\n") + "\r\n\r\n")
  }

  /// Takes what it can use away from the front; behind it are the first frames.
  ///
  /// - Parameter isEnd: nothing more will come.
  mutating func receive(
    _ bytes: inout ByteBuffer, isEnd: Bool = false
  ) throws(WebSocketFault) -> Outcome {
    while refusal == nil {
      let size = headSize(bytes)
      guard size ?? bytes.readableBytes <= maximumHeadBytes else {
        throw .protocolError("the head of the answer has more than \(maximumHeadBytes) bytes")
      }
      guard let size else { return .needsMore }
      guard let text = bytes.readString(length: size),
        let (status, headers) = Self.parse(Substring(text.utf8.dropLast(4)))
      else { throw .protocolError("the answer to the handshake is no HTTP/1.1") }
      if status == 101 { return .accepted(subprotocol: try check(headers)) }
      if status < 200 {
        interimAnswers += 1
        guard interimAnswers <= Self.maximumInterimAnswers else {
          throw .protocolError("the server answers without coming to an end")
        }
        continue
      }
      refusal = (status, headers, RefusalBody(status, headers, limit: maximumBodyBytes))
    }
    guard let refusal, let body = refusal.body.read(bytes, isEnd: isEnd) else { return .needsMore }
    bytes.clear()
    return .refused(.init(status: refusal.status, headers: refusal.headers, body: body))
  }

  /// Of the head at the front with its end; nil if it is not all there.
  private mutating func headSize(_ bytes: ByteBuffer) -> Int? {
    let end = bytes.readableBytesView.dropFirst(max(scanned - 3, 0)).firstRange(
      of: "\r\n\r\n".utf8)
    scanned = end == nil ? bytes.readableBytes : 0
    return end.map { $0.upperBound - bytes.readerIndex }
  }

  private static func parse(_ text: Substring) -> (status: Int, headers: HTTPHeaders)? {
    var lines = text.split(separator: "\r\n", omittingEmptySubsequences: false)[...]
    guard let first = lines.popFirst() else { return nil }
    let words = first.split(separator: " ", maxSplits: 2, omittingEmptySubsequences: false)
    guard words.count >= 2, words[0] == "HTTP/1.1", words[1].utf8.count == 3,
      let status = Int(words[1]), status >= 100
    else { return nil }
    var headers = HTTPHeaders()
    for line in lines {
      guard let colon = line.firstIndex(of: ":"), colon != line.startIndex,
        line.first != " ", line.first != "\t"
      else { return nil }
      let value = line[line.index(after: colon)...].trimmed
      headers.add(name: String(line[..<colon]), value: String(value))
    }
    return (status, headers)
  }

  private func check(_ headers: HTTPHeaders) throws(WebSocketFault) -> String? {
    guard headers[canonicalForm: "upgrade"].contains(where: { $0.lowercased() == "websocket" }),
      headers[canonicalForm: "connection"].contains(where: { $0.lowercased() == "upgrade" })
    else { throw .protocolError("the server has changed to another protocol") }
    guard headers["sec-websocket-accept"] == [WebSocketKey.accept(key)] else {
      throw .protocolError("the server's Sec-WebSocket-Accept does not belong to the request")
    }
    guard headers["sec-websocket-extensions"].isEmpty else {
      throw .protocolError("the server uses an extension that was not offered")
    }
    let chosen = headers["sec-websocket-protocol"]
    guard chosen.count <= 1, chosen.allSatisfy(subprotocols.contains) else {
      throw .protocolError("the server has chosen a subprotocol that was not offered")
    }
    return chosen.first
  }
}

extension Substring {
  fileprivate var trimmed: Substring {
    var text = drop { $0 == " " || $0 == "\t" }
    while text.last == " " || text.last == "\t" { text = text.dropLast() }
    return text
  }
}
