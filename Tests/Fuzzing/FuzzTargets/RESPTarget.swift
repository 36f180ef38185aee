import NIOCore
import Redis

/// The RESP parser and the proxy's scanners agree on where a message ends, however it is split.
enum RESPTarget {
  /// The offsets at which replies end, before the first error.
  private struct Boundaries {
    var ends: [Int] = []
    var hasFailed = false
  }

  private struct Command: Equatable {
    let step: RESPCommandScanner.Step
    let end: Int
  }

  static func run(_ input: [UInt8]) throws -> Bool {
    let values = parse([input])
    try require(encode(parse(input.pieces)) == encode(values), "the split does not matter")
    let scanned = scanReplies([input])
    try require(scanned.ends == scanReplies(input.pieces).ends, "replies end at the same bytes")
    let commands = scanCommands([input])
    try require(commands == scanCommands(input.pieces), "commands end at the same bytes")

    // Each refuses some input that the other accepts: only the parser checks the content of a line,
    // and only the scanner refuses streamed values. Neither may wait while the other proceeds.
    let parsed = parseBoundaries(input)
    try require(parsed.ends.count == values.count, "the parser finds the same values line by line")
    let (shorter, longer) =
      parsed.ends.count < scanned.ends.count ? (parsed, scanned) : (scanned, parsed)
    try require(longer.ends.starts(with: shorter.ends), "the parser and the reply scanner agree")
    try require(
      shorter.ends.count == longer.ends.count || shorter.hasFailed,
      "only an error makes the parser or the reply scanner miss a reply")
    let arrayEnds: [Int] = commands.prefix(while: { $0.step == .command }).map { $0.end }
    try require(parsed.ends.starts(with: arrayEnds), "the parser and the command scanner agree")

    // A line grows if its invalid UTF-8 is replaced.
    var limits = RESPLimits.client
    limits.lineLength *= 3
    for value in values {
      let bytes = encode([value])
      try require(encode(parse([bytes], limits: limits)) == bytes, "a value survives encoding")
      try require(scanReplies([bytes]).ends == [bytes.count], "an encoded value is one reply")
    }
    if let words = try? InlineCommand.words(input.span), !words.isEmpty {
      let command = Array(buffer: InlineCommand.encode(words))
      let ends: [Int] = scanCommands([command]).map { $0.end }
      try require(ends == [command.count], "an inline command is one command")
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
  private static func parse(_ pieces: [[UInt8]], limits: RESPLimits = .client) -> [RESPValue] {
    var parser = RESPParser(limits: limits)
    var values: [RESPValue] = []
    for piece in pieces {
      parser.append(ByteBuffer(bytes: piece))
      while let value = try? parser.next() { values.append(value) }
    }
    return values
  }

  /// The parser reports no offsets, so it gets one line at a time. Every value ends with a line.
  private static func parseBoundaries(_ input: [UInt8]) -> Boundaries {
    var parser = RESPParser()
    var result = Boundaries()
    var start = 0
    for index in input.indices where input[index] == 0x0A || index == input.count - 1 {
      parser.append(ByteBuffer(bytes: input[start...index]))
      start = index + 1
      do {
        while try parser.next() != nil { result.ends.append(start) }
      } catch {
        result.hasFailed = true
        return result
      }
    }
    return result
  }

  private static func scanReplies(_ pieces: [[UInt8]]) -> Boundaries {
    var scanner = RESPReplyScanner()
    var received: [UInt8] = []
    var position = 0
    var result = Boundaries()
    for piece in pieces {
      received += piece
      while true {
        guard let step = try? scanner.scan(received.span, from: position) else {
          result.hasFailed = true
          return result
        }
        position = step.position
        guard step.isComplete else { break }
        result.ends.append(position)
      }
    }
    return result
  }

  /// Returns the commands before the first error.
  private static func scanCommands(_ pieces: [[UInt8]]) -> [Command] {
    var scanner = RESPCommandScanner()
    var unread: ArraySlice<UInt8> = []
    var commands: [Command] = []
    var end = 0
    for piece in pieces {
      unread.append(contentsOf: piece)
      while true {
        guard let step = try? scanner.scan(unread.span) else { return commands }
        if step == .incomplete { break }
        // As in Redis, a line over the limit is refused only if it arrives without its end.
        if step == .inline, scanner.length > RESPCommandScanner.maximumLineLength + 1 {
          return commands
        }
        end += scanner.length
        commands.append(Command(step: step, end: end))
        unread = unread.dropFirst(scanner.length)
        scanner.reset()
      }
    }
    return commands
  }
}
