import JSON

/// Collects the tools of a Responses request. Every tool that the client runs becomes a function.
struct ResponsesToolDecoder {
  private struct Namespace {
    let name: String
    /// The start of the description, which is repeated for each member.
    let description: String
  }

  private static let maximumNameBytes = 1024

  private let limit: Int
  private var tools: [ModelRequest.Tool] = []
  /// Indexes into `tools`, by the name for the provider.
  private var indexes: [String: Int] = [:]
  private var webSearch: ModelRequest.WebSearch?
  private var allowsLiveSearch = true
  private var ignoredFields: [String] = []

  init(limit: Int) { self.limit = limit }

  /// Adds a list of tools. A tool replaces an earlier one of the same name.
  ///
  /// - Returns: The functions' names for the provider.
  @discardableResult
  mutating func add(_ list: RequestField) throws(APIError) -> [String] {
    var names: [String] = []
    for tool in try list.elements(atMost: limit) {
      switch try tool.object().required("type").string() {
      case "namespace":
        let description = try tool.field("description")?.string() ?? ""
        let namespace = Namespace(
          name: try Self.name(of: tool),
          description: String(description.unicodeScalars.prefix(1024)))
        for member in try tool.required("tools").elements(atMost: limit) {
          names.append(try add(Self.function(member.object(), in: namespace), from: member))
        }
        if let marker = try CacheMarker(of: tool) { ignoredFields.append(marker.field) }
      case "tool_search" where try tool.field("execution")?.string() == "client":
        let search = try ModelRequest.Tool(
          clientName: .toolSearch, description: tool.field("description")?.text().copied,
          parameters: Self.parameters(of: tool), cacheMarker: CacheMarker(of: tool))
        names.append(try add(search, from: tool))
      // The model sees deferred tools from the start, so the server has nothing to search for.
      case "tool_search": ignoredFields.append(tool.path)
      case let type where type.hasPrefix("web_search"): try addWebSearch(tool)
      default: names.append(try add(Self.function(tool, in: nil), from: tool))
      }
    }
    return names
  }

  /// Sets the request's tools, web search and tool choice.
  func apply(to request: inout ModelRequest, choice: RequestField?) throws(APIError) {
    request.tools = tools
    request.webSearch = webSearch
    request.ignoredFields += ignoredFields
    if let choice { try apply(choice, to: &request) }
    if request.tools.isEmpty, request.toolChoice != ModelRequest.ToolChoice.none {
      request.webSearch?.isRequired = true
    }
    if let search = request.webSearch, !allowsLiveSearch {
      guard !search.isRequired else {
        throw .untranslatable("A search without web access", field: search.field)
      }
      request.webSearch = nil
      request.ignoredFields.append(search.field)
    }
    guard request.tools.isEmpty, request.webSearch == nil else { return }
    if let choice, request.toolChoice == .required {
      throw choice.typeMismatch("auto or none if there are no tools")
    }
    request.toolChoice = nil
  }

  private func apply(_ choice: RequestField, to request: inout ModelRequest) throws(APIError) {
    guard choice.node.isObject else {
      request.toolChoice = try Self.mode(choice)
      return
    }
    if try choice.required("type").string() == "allowed_tools" {
      var allowed: Set<String?> = []
      for tool in try choice.required("tools").elements(atMost: limit) {
        allowed.insert(try chosenName(tool.object()))
      }
      request.tools.removeAll { !allowed.contains($0.name) }
      if !allowed.contains(nil) { request.webSearch = nil }
      request.toolChoice = try Self.mode(choice.required("mode"))
    } else if let name = try chosenName(choice) {
      request.toolChoice = .tool(name)
    } else {
      request.tools = []
      request.toolChoice = .required
    }
  }

  /// Returns the provider's name for the function that a choice refers to, or nil for web search.
  private func chosenName(_ choice: RequestField) throws(APIError) -> String? {
    switch try choice.required("type").string() {
    case "function", "custom":
      let name = try ToolName(choice)
      if indexes[name.upstream] != nil { return name.upstream }
      // A choice may leave out the namespace.
      if let tool = tools.first(where: { $0.clientName.name == name.name }) { return tool.name }
    case "tool_search":
      if indexes[ToolName.toolSearch.upstream] != nil { return ToolName.toolSearch.upstream }
    case let type where type.hasPrefix("web_search"): if webSearch != nil { return nil }
    case let type: throw choice.unsupported("A tool of type \"\(type.prefix(64))\"")
    }
    throw choice.typeMismatch("one of the request's tools")
  }

  private mutating func add(
    _ tool: ModelRequest.Tool, from field: RequestField
  ) throws(APIError) -> String {
    let name = tool.name
    if let index = indexes[name] {
      guard tools[index].clientName == tool.clientName else {
        throw field.typeMismatch("a tool with a unique name")
      }
      tools[index] = tool
    } else {
      guard tools.count < limit else {
        throw .invalidRequest("\(field.path): more than \(limit) tools", param: field.path)
      }
      indexes[name] = tools.count
      tools.append(tool)
    }
    return name
  }

  private mutating func addWebSearch(_ tool: RequestField) throws(APIError) {
    var search = ModelRequest.WebSearch(field: tool.path, isRequired: false)
    let domains = try tool.field("filters")?.object().field("allowed_domains")
    for domain in try domains?.elements(atMost: limit) ?? [] {
      search.allowedDomains.append(try domain.string())
    }
    webSearch = search
    allowsLiveSearch = try tool.field("external_web_access")?.bool() ?? true
    ignoredFields += tool.names(otherThan: ["type", "filters", "external_web_access"])
      .map { "\(tool.path).\($0)" }
  }

  private static func function(
    _ tool: RequestField, in namespace: Namespace?
  ) throws(APIError) -> ModelRequest.Tool {
    let type = try tool.required("type").string()
    guard type == "function" || type == "custom" else {
      throw tool.unsupported("A tool of type \"\(type.prefix(64))\"")
    }
    let name = ToolName(
      try Self.name(of: tool), namespace: namespace?.name, isCustom: type == "custom")
    var paragraphs = [namespace?.description, try tool.field("description")?.string()]
    if name.isCustom { paragraphs.append(try inputDescription(tool.field("format")?.object())) }
    let description = paragraphs.compactMap { $0 }.filter { !$0.isEmpty }.joined(separator: "\n\n")
    return try ModelRequest.Tool(
      clientName: name, description: description.isEmpty ? nil : JSONString(description),
      parameters: name.isCustom ? customParameters : parameters(of: tool),
      isStrict: tool.field("strict")?.bool(), cacheMarker: CacheMarker(of: tool))
  }

  private static func name(of tool: RequestField) throws(APIError) -> String {
    let field = try tool.required("name")
    let name = try field.string()
    guard (1...maximumNameBytes).contains(name.utf8.count) else {
      throw field.typeMismatch("a name of 1 to \(maximumNameBytes) bytes")
    }
    return name
  }

  private static let customParameters: JSONValue = [
    "type": "object", "properties": ["input": ["type": "string"]], "required": ["input"],
    "additionalProperties": false,
  ]

  private static func inputDescription(_ format: RequestField?) throws(APIError) -> String {
    let usage = "Pass the tool's raw text as the string argument `input`."
    guard let format, try format.required("type").string() == "grammar" else { return usage }
    let syntax = try format.required("syntax").string()
    let definition = try format.required("definition").string()
    return "\(usage) It must match this \(syntax) grammar:\n\(definition)"
  }

  private static func parameters(of tool: RequestField) throws(APIError) -> JSONValue {
    var schema = try tool.field("parameters")?.object().value().object ?? JSONObject()
    if schema["type"] == nil { schema["type"] = "object" }
    if schema["properties"] == nil { schema["properties"] = [:] }
    return .object(schema)
  }

  private static func mode(_ field: RequestField) throws(APIError) -> ModelRequest.ToolChoice {
    switch field.node.string {
    case "auto": .auto
    case "none": .none
    case "required": .required
    default: throw field.typeMismatch("auto, none or required")
    }
  }
}

extension ToolName {
  static var toolSearch: ToolName {
    var name = ToolName("tool_search")
    name.isToolSearch = true
    return name
  }

  /// Reads the name in a call or a tool choice of the Responses API.
  init(_ item: RequestField) throws(APIError) {
    try self.init(item.required("name").string(), namespace: item.field("namespace")?.string())
  }
}
