import Agent
import Core
import FoundationEssentials
import JSON

/// Converts a Model Context Protocol (MCP) tool result to text and images for the model
/// (https://modelcontextprotocol.io/specification/2025-11-25/server/tools).
struct ToolContent {
  private static let maximumImages = 16
  private static let imageTypes = ["image/png", "image/jpeg", "image/webp", "image/gif"]

  private(set) var images: [ToolResult.Image] = []
  private var parts: [String] = []

  var text: String { parts.joined(separator: "\n\n") }

  init(_ result: JSONNode) throws(JSONError) {
    var hasText = false
    for item in try result.field("content")?.elements ?? [] {
      if try item.field("type")?.string == "text" { hasText = true }
      try add(item)
    }
    // Servers should repeat structured content as text, but not all do.
    if !hasText, let structured = try result.field("structuredContent"), !structured.isNull {
      parts.append(String(decoding: structured.rawBytes, as: UTF8.self))
    }
  }

  private mutating func add(_ item: JSONNode) throws(JSONError) {
    switch try item.field("type")?.string {
    case "text":
      if let text = try item.field("text")?.string, !text.isEmpty { parts.append(text) }
    case "image": try addImage(item, "data")
    case "audio": describe("audio", item, "data")
    case "resource_link": try addLink(item)
    case "resource": if let resource = try item.field("resource") { try add(resource: resource) }
    case let type: parts.append("[content of an unknown type: \(Self.label(type))]")
    }
  }

  private mutating func addImage(_ item: JSONNode, _ dataKey: String) throws(JSONError) {
    let type = try item.field("mimeType")?.string?.lowercased() ?? ""
    guard Self.imageTypes.contains(type), images.count < Self.maximumImages,
      let text = try item.field(dataKey)?.string, let data = Data(base64Encoded: text),
      !data.isEmpty
    else { return describe("an image", item, dataKey) }
    images.append(ToolResult.Image(mediaType: type, bytes: Array(data)))
  }

  private mutating func addLink(_ item: JSONNode) throws(JSONError) {
    let title = try item.field("title")?.string
    let name = try item.field("name")?.string
    var line = "[\(Self.label(title ?? name))](\(Self.label(try item.field("uri")?.string, 2000)))"
    if let description = try item.field("description")?.string { line += ": \(description)" }
    parts.append(line)
  }

  private mutating func add(resource: JSONNode) throws(JSONError) {
    let address = Self.label(try resource.field("uri")?.string, 2000)
    if let text = try resource.field("text")?.string {
      parts.append("\(address):\n\(text)")
    } else if try resource.field("mimeType")?.string?.lowercased().hasPrefix("image/") == true {
      parts.append("\(address): an image")
      try addImage(resource, "blob")
    } else {
      describe(address, resource, "blob")
    }
  }

  /// Adds a placeholder for content that is not passed to the model.
  private mutating func describe(_ what: String, _ item: JSONNode, _ dataKey: String) {
    let type = Self.label(try? item.field("mimeType")?.string)
    let size = ((try? item.field(dataKey)?.rawBytes.count) ?? 0) * 3 / 4
    parts.append("[\(what), \(type), about \(size) bytes: not shown]")
  }

  private static func label(_ text: String?, _ limit: Int = 100) -> String {
    guard let text, !text.isEmpty else { return "without a name" }
    return text.oneLine(to: limit)
  }
}
