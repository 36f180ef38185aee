import JSON

/// A forwarded chunk of a chat completions stream, with gaps in place of its generated text.
///
/// Nearly every chunk repeats the one before, except for that text. Such a chunk needs the same
/// edits and changes nothing but the token count, so comparing its bytes replaces parsing it.
package struct ChunkTemplate: Sendable {
  /// A string, including its quotes.
  private struct Gap {
    let input: Range<Int>
    let output: Range<Int>
    /// False for the padding that OpenAI adds to hide the length of tokens.
    let isGenerated: Bool
  }

  /// A stream keeps its template, so large chunks get none.
  private static let maximumBytes = 4096

  private let input: [UInt8]
  /// Nil if the chunk is forwarded unchanged.
  private let output: [UInt8]?
  private let gaps: [Gap]

  /// Returns nil unless the chunk only continues its choices, and the next is likely to match.
  ///
  /// - Parameter output: What ``ChunkRewriter`` has made of the chunk.
  package init?(_ chunk: ChatCompletionChunk, forwardedAs output: [UInt8]) {
    let isContinuation = chunk.choices.allSatisfy {
      $0.finishReason == nil && !$0.hasRole && $0.node.nonNullMember("logprobs") == nil
    }
    guard chunk.usage == nil, isContinuation, chunk.root.byteCount <= Self.maximumBytes else {
      return nil
    }
    input = chunk.root.document.bytes
    self.output = output == input ? nil : output
    let before = Self.strings(in: chunk)
    var after = before
    if output != input {
      guard let root = try? JSONDocument(parsing: output).root else { return nil }
      after = Self.strings(in: ChatCompletionChunk(root))
    }
    guard before.count == after.count else { return nil }
    gaps = zip(before, after).map {
      Gap(input: $0.range, output: $1.range, isGenerated: $0.isGenerated)
    }
  }

  /// Returns the strings that vary between chunks, in the order of the text.
  private static func strings(
    in chunk: ChatCompletionChunk
  ) -> [(range: Range<Int>, isGenerated: Bool)] {
    var strings: [(range: Range<Int>, isGenerated: Bool)] = []
    func add(_ node: JSONNode?, isGenerated: Bool) {
      guard let node, node.isString else { return }
      strings.append((node.offset..<node.offset + node.byteCount, isGenerated))
    }
    for choice in chunk.choices { choice.forEachText { add($0, isGenerated: true) } }
    add(chunk.root.member("obfuscation"), isGenerated: false)
    return strings.sorted { $0.range.lowerBound < $1.range.lowerBound }
  }

  /// Returns the data to forward, and counts its text in `meter`.
  ///
  /// - Returns: Nil, without counting, unless `data` is this chunk with valid strings in the gaps.
  package func apply(to data: [UInt8], meter: inout UsageMeter) -> [UInt8]? {
    var generated = UsageMeter.GeneratedText()
    var edited: [UInt8] = []
    if let output { edited.reserveCapacity(output.count + max(0, data.count - input.count)) }
    var (position, inputPosition, outputPosition) = (0, 0, 0)
    for gap in gaps {
      let start = position + gap.input.lowerBound - inputPosition
      guard data.has(input, inputPosition..<gap.input.lowerBound, at: position),
        let end = Self.endOfString(in: data, at: start)
      else { return nil }
      if gap.isGenerated {
        generated.add(byteCount: data.span.extracting(start + 1..<end - 1).plainLength)
      }
      if let output {
        edited += output[outputPosition..<gap.output.lowerBound]
        edited += data[start..<end]
      }
      (position, inputPosition, outputPosition) = (end, gap.input.upperBound, gap.output.upperBound)
    }
    guard data.count - position == input.count - inputPosition,
      data.has(input, inputPosition..<input.count, at: position)
    else { return nil }
    meter.observe(generated)
    guard let output else { return data }
    edited += output[outputPosition...]
    return edited
  }

  /// Returns the index after the JSON string at `start`, or nil if there is no valid one.
  private static func endOfString(in data: [UInt8], at start: Int) -> Int? {
    guard start < data.count, data[start] == UInt8(ascii: "\"") else { return nil }
    var (index, isPrintableASCII) = (start + 1, true)
    while index < data.count, data[index] != UInt8(ascii: "\"") {
      let isEscape = data[index] == UInt8(ascii: "\\")
      if isEscape || !(0x20..<0x80).contains(data[index]) { isPrintableASCII = false }
      index += isEscape ? 2 : 1
    }
    guard index < data.count,
      isPrintableASCII || (try? JSONDocument(parsing: Array(data[start...index]))) != nil
    else { return nil }
    return index + 1
  }
}

extension [UInt8] {
  /// Whether the bytes at `position` equal those of `other` in `range`.
  fileprivate func has(_ other: [UInt8], _ range: Range<Int>, at position: Int) -> Bool {
    guard position + range.count <= count else { return false }
    return span.extracting(position..<position + range.count)
      .hasSameBytes(as: other.span.extracting(range))
  }
}
