/// The supervisor sends at most one well-formed response, however the request is split.
///
/// A library cannot import the supervisor's executable, so `ProbeExchange.swift` in this folder is
/// a link to its source.
enum ProbeTarget {
  private static let inputLimit = 16 << 10
  private static let preface = [UInt8]("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)

  private struct Outcome: Equatable {
    var output: [UInt8] = []
    var isClosed = false
  }

  static func run(_ input: [UInt8]) throws -> Bool {
    let whole = exchange([input])
    let split = exchange(input.pieces)
    if input.count > inputLimit {
      try require(whole.isClosed && split.isClosed, "a client that sends too much is disconnected")
    } else {
      try require(whole == split, "the split does not matter")
    }
    let output = split.output
    guard !output.isEmpty else { return false }
    try require(output.count <= input.count + 128, "the response does not amplify the request")
    if input.starts(with: preface) {
      try checkFrames(output)
    } else if output != response("503 Service Unavailable") {
      try require(output == response("200 OK"), "there is one HTTP/1.1 response")
      try require(input.starts(with: "GET ".utf8), "only a GET succeeds")
    }
    return true
  }

  private static func exchange(_ pieces: [[UInt8]]) -> Outcome {
    var responder = ProbeExchange(userAgents: ["custom"])
    var outcome = Outcome()
    for piece in pieces {
      guard let bytes = responder.receive(piece[...]) else {
        outcome.isClosed = true
        break
      }
      outcome.output += bytes
    }
    return outcome
  }

  private static func response(_ status: String) -> [UInt8] {
    [UInt8]("HTTP/1.1 \(status)\r\nContent-Length: 0\r\nConnection: close\r\n\r\n".utf8)
  }

  /// See RFC 9113, section 4.1.
  private static func checkFrames(_ output: [UInt8]) throws {
    var types: [UInt8] = []
    var position = 0
    while position + 9 <= output.count {
      var length = 0
      for byte in output[position..<(position + 3)] { length = length * 256 + Int(byte) }
      types.append(output[position + 3])
      position += 9 + length
    }
    try require(position == output.count, "the response consists of whole frames")
    let settings: UInt8 = 4
    try require(types.first == settings, "the response starts with SETTINGS")
    let call = [UInt8](types.drop(while: { $0 == settings }))
    let complete: [UInt8] = [1, 0, 1, 7]
    try require(call.isEmpty || call == complete, "a call gets HEADERS, DATA, HEADERS and GOAWAY")
  }
}
