import JSON

/// Adapts the JSON schemas of one request to the subset that Claude enforces, as Anthropic's SDK does
/// (https://platform.claude.com/docs/en/build-with-claude/structured-outputs).
///
/// A keyword outside the subset, such as `minimum`, moves into the description.
struct StrictSchemas {
  private static let maximumTools = 20
  private static let maximumOptionalProperties = 24
  private static let maximumUnions = 16
  /// Bounds on a schema with its references resolved, which a recursive one exceeds.
  private static let maximumNodes = 5000
  private static let maximumDepth = 32
  private static let formats: [JSONValue] = [
    "date-time", "time", "date", "duration", "email", "hostname", "uri", "ipv4", "ipv6", "uuid",
  ]

  private var optionalProperties = 0
  private var unions = 0
  private var nodes = 0

  /// Adapts the output format and the strict tools. What Claude cannot enforce is only asked for,
  /// and becomes an ignored field.
  ///
  /// - Parameter isSupported: Whether the model enforces any schema.
  static func adapt(_ request: inout ModelRequest, isSupported: Bool) {
    var schemas = Self()
    var isLoosened = false
    defer { if isLoosened { request.ignoredFields.append("strict") } }
    if case .jsonSchema(let name, let schema, let isStrict) = request.outputFormat {
      if isSupported, let strict = schemas.add(schema) {
        request.outputFormat = .jsonSchema(name: name, schema: strict, isStrict: isStrict)
      } else {
        request.addInstruction("Your final response must follow this JSON schema: \(schema.text)")
        request.outputFormat = .jsonObject
        isLoosened = true
      }
    }
    let wanted = request.tools.indices.filter { request.tools[$0].isStrict == true }
    for index in wanted {
      // A part of a long list would be an arbitrary choice.
      if isSupported, wanted.count <= maximumTools,
        let strict = schemas.add(request.tools[index].parameters)
      {
        request.tools[index].parameters = strict
      } else {
        request.tools[index].isStrict = nil
        isLoosened = true
      }
    }
  }

  /// Returns the adapted schema. It is nil if the schema is recursive, allows any value or any keys
  /// somewhere, or exceeds the limits together with those added before.
  mutating func add(_ schema: JSONValue) -> JSONValue? {
    var next = self
    guard let strict = Self.adapted(schema), next.count(strict, in: strict) else { return nil }
    self = next
    return strict
  }

  private static func adapted(_ schema: JSONValue) -> JSONValue? {
    let literals = schema["enum"]?.array ?? schema["const"].map { [$0] } ?? []
    let hasLiterals =
      !literals.isEmpty && literals.allSatisfy { $0.array == nil && $0.object == nil }
    let needsType =
      !hasLiterals && ["$ref", "anyOf", "oneOf", "allOf"].allSatisfy { schema[$0] == nil }
    guard let members = schema.object?.members, !needsType || schema["type"] != nil else {
      return nil
    }
    var strict = JSONObject()
    var notes: [String] = []
    for (key, value) in members {
      switch key {
      case "$defs", "definitions", "properties":
        var children = JSONObject()
        for (name, child) in value.object?.members ?? [] {
          guard let child = adapted(child) else { return nil }
          children.append(name, child)
        }
        strict[key] = .object(children)
      case "anyOf", "oneOf", "allOf":
        guard let variants = value.array?.map({ adapted($0) }), !variants.contains(nil) else {
          return nil
        }
        strict[key == "allOf" ? key : "anyOf"] = .array(variants.compactMap { $0 })
      case "items":
        guard let items = adapted(value) else { return nil }
        strict[key] = items
      case "type": if needsType { strict[key] = value }
      case "$ref", "title", "description", "required",
        "enum" where hasLiterals,
        "const" where hasLiterals, "format" where formats.contains(value),
        "minItems" where value == 0 || value == 1:
        strict[key] = value
      case "$schema", "additionalProperties": break
      default: notes.append("\(key): \(value.string ?? value.text)")
      }
    }
    if !notes.isEmpty {
      let paragraphs = [strict["description"]?.string, "{\(notes.joined(separator: ", "))}"]
      strict["description"] = .string(paragraphs.compactMap { $0 }.joined(separator: "\n\n"))
    }
    guard (schema["type"]?.array ?? [schema["type"] ?? .null]).contains("object") else {
      return .object(strict)
    }
    // The SDK closes a map too, which could then only be empty.
    let others = schema["additionalProperties"] ?? .bool(strict["properties"] == nil)
    guard others == false, schema["patternProperties"] == nil else { return nil }
    strict["properties"] = strict["properties"] ?? [:]
    strict["additionalProperties"] = false
    return .object(strict)
  }

  /// Adds a part of an adapted schema to the counts, and returns whether they are within the limits.
  private mutating func count(_ node: JSONValue, in root: JSONValue, depth: Int = 0) -> Bool {
    var children = node["properties"]?.object?.members.map(\.value) ?? []
    optionalProperties += max(0, children.count - (node["required"]?.array?.count ?? 0))
    if node["anyOf"] != nil || node["type"]?.array != nil { unions += 1 }
    nodes += 1
    children +=
      ["anyOf", "allOf"].flatMap { node[$0]?.array ?? [] } + [node["items"]].compactMap { $0 }
    if let path = node["$ref"]?.string?.split(separator: "/") {
      guard path.count == 3, path[0] == "#", let target = root[String(path[1])]?[String(path[2])]
      else { return false }
      children.append(target)
    }
    return optionalProperties <= Self.maximumOptionalProperties && unions <= Self.maximumUnions
      && nodes <= Self.maximumNodes && depth <= Self.maximumDepth
      && children.allSatisfy { count($0, in: root, depth: depth + 1) }
  }
}
