import NIOCore
import Redis

/// Everything in `bytes`, given to the parser in one piece.
func parseAll(
  _ bytes: ByteBuffer, limits: RESPLimits = .client
) throws(RESPError) -> [RESPValue] {
  var parser = RESPParser(limits: limits)
  parser.append(bytes)
  var values: [RESPValue] = []
  while let value = try parser.next() { values.append(value) }
  return values
}

func parseAll(_ text: String, limits: RESPLimits = .client) throws(RESPError) -> [RESPValue] {
  try parseAll(ByteBuffer(string: text), limits: limits)
}
