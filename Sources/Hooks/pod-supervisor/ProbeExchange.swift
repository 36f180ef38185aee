import CSupervisor
import Glibc

/// Responds to the first request on a connection, in HTTP/1.1 or in gRPC over cleartext HTTP/2.
///
/// Only probes succeed. Other clients are told that the service is unavailable, so that none of
/// them mistakes an empty response for the application's.
struct ProbeExchange {
  private enum State {
    case detectingProtocol
    case awaitingCall
    case awaitingEndOfHealthCheck
    case responded
  }

  /// The most bytes that a client may send.
  private static let inputLimit = 16 * 1024

  private let userAgents: [String]
  private var state = State.detectingProtocol
  private var buffer: [UInt8] = []
  private var receivedCount = 0

  /// - Parameter userAgents: The `User-Agent` values of probes that override the kubelet's.
  init(userAgents: [String]) { self.userAgents = userAgents }

  /// Returns the bytes to send, or `nil` if the connection must be closed.
  mutating func receive(_ input: ArraySlice<UInt8>) -> [UInt8]? {
    receivedCount += input.count
    guard receivedCount <= Self.inputLimit else { return nil }
    buffer += input
    switch state {
    case .responded: return []
    case .awaitingCall, .awaitingEndOfHealthCheck: return receiveFrames()
    case .detectingProtocol where buffer.starts(with: Self.preface):
      buffer.removeFirst(Self.preface.count)
      state = .awaitingCall
      return Frame(.settings).encoded + receiveFrames()
    case .detectingProtocol: return Self.preface.starts(with: buffer) ? [] : receiveHTTP1()
    }
  }

  // MARK: - HTTP/1.1

  private mutating func receiveHTTP1() -> [UInt8]? {
    // Every method starts with a capital letter. TLS and most other protocols do not.
    guard let first = buffer.first, isupper(Int32(first)) != 0 else { return nil }
    guard buffer.includes(Array("\r\n\r\n".utf8)) else { return [] }
    state = .responded
    let status = isProbe ? "200 OK" : "503 Service Unavailable"
    return Array("HTTP/1.1 \(status)\r\nContent-Length: 0\r\nConnection: close\r\n\r\n".utf8)
  }

  /// Istio's agent forwards probes with the kubelet's headers.
  private var isProbe: Bool {
    guard buffer.starts(with: "GET ".utf8) else { return false }
    let name = "user-agent:"
    let head = buffer.split(separator: UInt8(ascii: "\n")).prefix { !$0.elementsEqual("\r".utf8) }
    let header = head.first { line in
      line.prefix(name.utf8.count).map { UInt8(tolower(Int32($0))) }.elementsEqual(name.utf8)
    }
    let value = (header ?? []).dropFirst(name.utf8.count).dropLast().drop {
      isblank(Int32($0)) != 0
    }
    return value.starts(with: "kube-probe/".utf8)
      || userAgents.contains { value.elementsEqual($0.utf8) }
  }

  // MARK: - gRPC

  private static let preface = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)
  /// The first request on a connection cannot refer to earlier headers, so it contains its path
  /// either literally or in this Huffman code (RFC 7541, appendix B).
  private static let checkPath = Array("/grpc.health.v1.Health/Check".utf8)
  private static let compressedCheckPath: [UInt8] = [
    0x62, 0x6b, 0x2b, 0x22, 0xf3, 0x94, 0x74, 0x26, 0x75, 0xfb, 0x85, 0x7c, 0x65, 0x1d, 0x09, 0x9d,
    0x8b, 0xd3, 0x94, 0x9d, 0x7f,
  ]
  /// A length-prefixed `HealthCheckResponse` with the status `SERVING`.
  private static let serving: [UInt8] = [0, 0, 0, 0, 2, 0x08, 0x01]

  private mutating func receiveFrames() -> [UInt8] {
    var output: [Frame] = []
    while state != .responded, let frame = Frame(removingFrom: &buffer) {
      if frame.kind == .settings, frame.flags & Frame.acknowledgement == 0 {
        output.append(Frame(.settings, flags: Frame.acknowledgement))
      }
      if frame.kind == .headers, state == .awaitingCall {
        if [Self.checkPath, Self.compressedCheckPath].contains(where: frame.payload.includes) {
          state = .awaitingEndOfHealthCheck
        } else {
          output += respond(on: frame.stream, message: nil)
        }
      }
      let endsStream = [.headers, .data].contains(frame.kind) && frame.flags & Frame.endStream != 0
      if endsStream, state == .awaitingEndOfHealthCheck {
        output += respond(on: frame.stream, message: Self.serving)
      }
    }
    return output.flatMap(\.encoded)
  }

  /// Ends the call with a message, or else with the status `UNAVAILABLE`.
  private mutating func respond(on stream: [UInt8], message: [UInt8]?) -> [Frame] {
    state = .responded
    let head = Self.header(":status", "200") + Self.header("content-type", "application/grpc")
    let status = Self.header("grpc-status", message == nil ? "14" : "0")
    return [
      Frame(.headers, flags: Frame.endHeaders, stream: stream, payload: head),
      Frame(.data, stream: stream, payload: message ?? []),
      Frame(.headers, flags: Frame.endHeaders | Frame.endStream, stream: stream, payload: status),
      Frame(.goAway, payload: stream + [0, 0, 0, 0]),
    ]
  }

  /// A literal header without indexing (RFC 7541, section 6.2.2).
  private static func header(_ name: String, _ value: String) -> [UInt8] {
    [0] + [name, value].flatMap { [UInt8($0.utf8.count)] + $0.utf8 }
  }
}

/// An HTTP/2 frame (RFC 9113, section 4.1).
private struct Frame {
  enum Kind: UInt8 {
    case data = 0
    case headers = 1
    case settings = 4
    case goAway = 7
    case other = 255
  }

  static let acknowledgement: UInt8 = 1
  static let endStream: UInt8 = 1
  static let endHeaders: UInt8 = 4
  private static let headerLength = 9

  let kind: Kind
  let flags: UInt8
  /// The four bytes of the stream identifier.
  let stream: [UInt8]
  let payload: [UInt8]

  init(_ kind: Kind, flags: UInt8 = 0, stream: [UInt8] = [0, 0, 0, 0], payload: [UInt8] = []) {
    self.kind = kind
    self.flags = flags
    self.stream = stream
    self.payload = payload
  }

  /// Returns `nil` while the first frame is incomplete.
  init?(removingFrom bytes: inout [UInt8]) {
    let end = Self.headerLength + bytes.prefix(3).reduce(0) { $0 << 8 | Int($1) }
    guard bytes.count >= end else { return nil }
    self.init(
      Kind(rawValue: bytes[3]) ?? .other, flags: bytes[4],
      stream: Array(bytes[5..<Self.headerLength]), payload: Array(bytes[Self.headerLength..<end]))
    bytes.removeFirst(end)
  }

  /// The payload must be shorter than 256 bytes.
  var encoded: [UInt8] { [0, 0, UInt8(payload.count), kind.rawValue, flags] + stream + payload }
}

extension [UInt8] {
  fileprivate func includes(_ part: [UInt8]) -> Bool {
    memmem(self, count, part, part.count) != nil
  }
}
