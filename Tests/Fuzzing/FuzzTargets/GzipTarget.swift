import Gzip

/// Decompression keeps exactly to its limit, ignores the split, and reverses compression.
enum GzipTarget {
  /// Several times the reader's buffer.
  private static let limit = 256 << 10

  static func run(_ input: [UInt8]) throws -> Bool {
    let compressed = try compress(input.pieces)
    let restored = try decompress(compressed.pieces, limit: input.count)
    try require(restored == input, "any bytes survive compression")
    let truncated = try? decompress([[UInt8](compressed.dropLast())], limit: input.count)
    try require(truncated == nil, "truncated data is refused")

    let whole = try? decompress([input], limit: limit)
    let split = try? decompress(input.pieces, limit: limit)
    try require(whole == split, "the split does not matter")
    guard let output = whole else { return false }
    try require(output.count <= limit, "the output is bounded")
    let twice = try decompress([input + input], limit: 2 * output.count)
    try require(twice == output + output, "members are concatenated")
    if !output.isEmpty {
      let tooLarge = try? decompress([input], limit: output.count - 1)
      try require(tooLarge == nil, "one byte over the limit is refused")
    }
    return true
  }

  private static func compress(_ pieces: [[UInt8]]) throws -> [UInt8] {
    let writer = try GzipWriter()
    var output: [UInt8] = []
    for piece in pieces {
      let bytes: [UInt8] = piece.withUnsafeBytes { writer.compress($0, isLast: false) }
      output += bytes
    }
    return output + writer.compress(UnsafeRawBufferPointer(start: nil, count: 0), isLast: true)
  }

  private static func decompress(_ pieces: [[UInt8]], limit: Int) throws -> [UInt8] {
    let reader = try GzipReader(limit: limit)
    for piece in pieces { try piece.withUnsafeBytes { try reader.append($0) } }
    return try reader.finish()
  }
}
