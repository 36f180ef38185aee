import JSON

/// Decides which blocks of a translated Messages request get `cache_control`
/// (https://platform.claude.com/docs/en/build-with-claude/prompt-caching).
///
/// Anthropic caches only on request, whereas clients of OpenAI's APIs expect automatic caching.
struct CacheBreakpoints {
  private struct Position: Hashable {
    let section: Int
    let block: Int
  }

  /// The API refuses a request with more breakpoints.
  private static let limit = 4
  private static let field = "cache_control"

  /// Blocks still move after they are marked, so until `apply` they hold an index into this list.
  private var markers: [CacheMarker] = []

  /// Marks the last of `blocks`, if it can be cached.
  mutating func add(_ marker: CacheMarker, after blocks: inout [JSONValue]) {
    if let index = Self.end(of: blocks) { blocks[index][Self.field] = JSONValue(markers.count) }
    markers.append(marker)
  }

  /// Writes the breakpoints, and adds the markers that were left out to the ignored fields.
  ///
  /// - Parameter sections: The tools, the system prompt, and the blocks of each message.
  mutating func apply(to sections: inout [[JSONValue]], for request: inout ModelRequest) {
    let last = sections.count - 1
    if let marker = request.cacheMarker {
      add(marker, after: &sections[last])
      request.ignoredFields.removeAll { $0 == marker.field }
    }
    var marked = Self.takeMarks(from: &sections)
    // The first usually ends the prefix that conversations share, and the last ones cover the most.
    if marked.count > Self.limit { marked = marked.prefix(1) + marked.suffix(Self.limit - 1) }
    request.ignoredFields += markers.indices
      .filter { index in !marked.contains { $0.marker == index } }.map { markers[$0].field }

    var breakpoints = marked.map { (position: $0.position, ttl: markers[$0.marker].ttl) }
    if !request.cachesAutomatically {
      request.ignoredFields.removeAll { $0 == "prompt_cache_options" }
    } else if !marked.contains(where: { markers[$0.marker].replacesAutomaticCaching }) {
      // The previous request ended two messages earlier. The API looks back only 20 blocks for it.
      for section in [last, 1, last - 2, 0] where breakpoints.count < Self.limit {
        guard let block = Self.end(of: sections[section]) else { continue }
        let position = Position(section: section, block: block)
        guard !breakpoints.contains(where: { $0.position == position }) else { continue }
        breakpoints.append((position, nil))
      }
    }
    // A longer lifetime must not follow a shorter one. Raising the earlier one costs nothing,
    // because its tokens are part of the longer prefix.
    let lastLong = breakpoints.last { $0.ttl == "1h" }?.position
    for (position, ttl) in breakpoints {
      let isRaised = lastLong.map { (position.section, position.block) < ($0.section, $0.block) }
      sections[position.section][position.block][Self.field] = .compact([
        "type": "ephemeral", "ttl": isRaised == true ? "1h" : ttl.map(JSONValue.string),
      ])
    }
  }

  /// Removes the indexes that `add` has stored, and returns them in the order of the prompt.
  private static func takeMarks(
    from sections: inout [[JSONValue]]
  ) -> [(position: Position, marker: Int)] {
    var marks: [(position: Position, marker: Int)] = []
    for section in sections.indices {
      for block in sections[section].indices {
        guard let marker = sections[section][block][field]?.integer else { continue }
        sections[section][block][field] = nil
        marks.append((Position(section: section, block: block), marker))
      }
    }
    return marks
  }

  /// Returns the index of the last block, unless that is thinking, which cannot be marked.
  private static func end(of blocks: [JSONValue]) -> Int? {
    let type = blocks.last?["type"]
    return type == "thinking" || type == "redacted_thinking" ? nil : blocks.indices.last
  }
}
