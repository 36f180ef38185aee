import NIOCore
import Redis

/// The RESP parser and the proxy's scanners agree on where a message ends, however it is split.
enum RESPTarget {
  static func run(_ input: [UInt8]) throws -> Bool {
    let values = parse([input])
    try require(encode(parse(input.pieces)) == encode(values), "the split does not matter")
    try require(replyEnds([input]) == replyEnds(input.pieces), "replies end at the same bytes")
    try require(commandEnds([input]) == commandEnds(input.pieces), "commands end at the same bytes")
    for value in values {
      let bytes = encode([value])
      try require(encode(parse([bytes])) == bytes, "a value survives encoding")
      try require(replyEnds([bytes]) == [bytes.count], "an encoded value is one reply")
    }
    if let words = try? InlineCommand.words(input.span), !words.isEmpty {
      let command = Array(buffer: InlineCommand.encode(words))
      try require(commandEnds([command]) == [command.count], "an inline command is one command")
    }
    return !values.isEmpty
  }

  /// Values are compared in this form, because NaN does not equal itself.
  private static func encode(_ values: [RESPValue]) -> [UInt8] {
    var buffer = ByteBuffer()
    for value in values { buffer.writeRESP(value) }
    return Array(buffer: buffer)
  }

  /// Returns the values before the first error.
  private static func parse(_ pieces: [[UInt8]]) -> [RESPValue] {
    var parser = RESPParser()
    var values: [RESPValue] = []
    for piece in pieces {
      parser.append(ByteBuffer(bytes: piece))
      while let value = try? parser.next() { values.append(value) }
    }
    return values
  }

  /// Returns the offsets at which replies end, before the first error.
  private static func replyEnds(_ pieces: [[UInt8]]) -> [Int] {
    var scanner = RESPReplyScanner()
    var received: [UInt8] = []
    var position = 0
    var ends: [Int] = []
    for piece in pieces {
      received += piece
      while true {
        guard let step = try? scanner.scan(received.span, from: position) else { return ends }
        position = step.position
        guard step.isComplete else { break }
        ends.append(position)
      }
    }
    return ends
  }

  /// Returns the offsets at which commands end, before the first error.
  private static func commandEnds(_ pieces: [[UInt8]]) -> [Int] {
    var scanner = RESPCommandScanner()
    var unread: [UInt8] = []
    var ends: [Int] = []
    for piece in pieces {
      unread += piece
      while true {
        guard let step = try? scanner.scan(unread.span) else { return ends }
        if step == .incomplete { break }
        ends.append((ends.last ?? 0) + scanner.length)
        unread.removeFirst(scanner.length)
        scanner.reset()
      }
    }
    return ends
  }
}
