import JSON

/// A client's request to cache the prompt up to a tool, a message or a content part.
///
/// It is Anthropic's `cache_control`, which clients also send in OpenAI's APIs, or OpenAI's
/// `prompt_cache_breakpoint`.
struct CacheMarker: Sendable {
  /// The path in the client's request.
  let field: String
  /// Anthropic's lifetime that is closest to the requested one: `5m`, `1h`, or nil for the default.
  let ttl: String?

  /// OpenAI adds its automatic breakpoint to those of the client, and Anthropic does not.
  var replacesAutomaticCaching: Bool { field.hasSuffix("cache_control") }

  /// Reads the marker of an object. Returns nil if it has none.
  init?(of object: RequestField) throws(APIError) {
    guard let marker = try object.field("cache_control", or: "prompt_cache_breakpoint") else {
      return nil
    }
    field = marker.path
    ttl = try marker.object().field("ttl").map { ttl throws(APIError) in
      switch try ttl.string() {
      case "5m", "300s": "5m"
      case "30m", "1h", "3600s", "12h", "24h": "1h"
      default: throw ttl.typeMismatch("'5m' or '1h'")
      }
    }
  }
}

extension [ModelMessage.Part] {
  /// The cache marker of an object as a part, or no part if it has none.
  static func cacheMarker(of object: RequestField) throws(APIError) -> Self {
    try CacheMarker(of: object).map { [.cacheMarker($0)] } ?? []
  }

  /// A tool result, followed by the cache markers of its content.
  static func toolResult(_ id: ToolCallID, content: Self, isError: Bool = false) -> Self {
    var content = content
    let markers = content.removeCacheMarkers()
    return [.toolResult(id: id, content: content, isError: isError)]
      + markers.map { .cacheMarker($0) }
  }

  mutating func removeCacheMarkers() -> [CacheMarker] {
    let markers = compactMap(\.cacheMarker)
    if !markers.isEmpty { removeAll { $0.cacheMarker != nil } }
    return markers
  }
}
