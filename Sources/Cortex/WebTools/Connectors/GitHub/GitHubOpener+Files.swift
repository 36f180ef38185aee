import Agent
import Core
import JSON

extension GitHubOpener {
  /// A path in one state of a repository.
  private struct Place {
    let repository: GitHubRepository
    /// Of a branch, a tag or a commit; nil is the usual branch.
    var state: String?
    var path: [String]

    var method: String { "\(repository.path)/contents\(ServiceAPI.escaped(path))" }
    var query: [(String, String)] { state.map { [("ref", $0)] } ?? [] }
    var name: String { path.isEmpty ? "\(repository)" : path.joined(separator: "/").oneLine() }
    var description: String {
      (path.isEmpty ? "" : "\(name) of ") + "\(repository)" + (state.map { " at \($0)" } ?? "")
    }
  }

  func read(
    _ location: [String], of repository: GitHubRepository, isFile: Bool, lines: LineRange?
  ) async throws -> ToolResult {
    // refs/heads/BRANCH and refs/tags/TAG are names too.
    let isFull =
      location.count > 2 && location[0] == "refs" && ["heads", "tags"].contains(location[1])
    let shortest = isFull ? 3 : 1
    if let result = try await read(
      Self.place(repository, location, stateEnds: shortest), isFile: isFile, lines: lines)
    {
      return result
    }
    for namespace in isFull ? [""] : ["refs/heads/", "refs/tags/"] {
      guard
        let end = try await endOfState(
          in: location, of: repository, namespace: namespace, atLeast: shortest + 1),
        let result = try await read(
          Self.place(repository, location, stateEnds: end), isFile: isFile, lines: lines)
      else { continue }
      return result
    }
    throw GitHubAPI.missing("\(location.joined(separator: "/").oneLine()) of \(repository)")
  }

  private static func place(
    _ repository: GitHubRepository, _ location: [String], stateEnds end: Int
  ) -> Place {
    Place(
      repository: repository, state: location[..<end].joined(separator: "/"),
      path: Array(location[end...]))
  }

  /// How many parts of the location are the name of a branch or a tag that has a slash.
  ///
  /// There is never more than one answer: with a branch `a/b`, Git allows neither `a` nor `a/b/c`.
  private func endOfState(
    in location: [String], of repository: GitHubRepository, namespace: String, atLeast count: Int
  ) async throws -> Int? {
    guard location.count >= count else { return nil }
    let start = (namespace + location[..<count].joined(separator: "/")).dropFirst("refs/".count)
    let path = PercentEncoding.encode(String(start), keepsSlash: true)
    guard
      let response = try await api.find("\(repository.path)/git/matching-refs/\(path)")
    else { return nil }
    let names = Set(
      (try api.service.json(response).array ?? []).compactMap { $0["ref"]?.string })
    return (count...location.count).first { end in
      names.contains(namespace + location[..<end].joined(separator: "/"))
    }
  }

  private func read(_ place: Place, isFile: Bool, lines: LineRange?) async throws -> ToolResult? {
    if isFile, !place.path.isEmpty { return try await readFile(place, lines) }
    guard let response = try await api.find(place.method, place.query) else { return nil }
    let answer = try api.service.json(response)
    if let entries = answer.array { return ToolResult(try await text(of: entries, in: place)) }
    switch answer["type"]?.string {
    case "file"?, "symlink"?: return try await readFile(place, lines)
    case "submodule"?:
      let target = answer["submodule_git_url"]?.string?.oneLine() ?? "another repository"
      return ToolResult("\(place.description) is a submodule: \(target)")
    default: throw api.service.surprise
    }
  }

  private func readFile(_ place: Place, _ lines: LineRange?) async throws -> ToolResult? {
    guard
      let response = try await api.find(
        place.method, place.query, accept: GitHubAPI.raw, limit: FileContents.maximumBytes)
    else { return nil }
    // Where a directory is meant for a file, GitHub sends its entries instead.
    if response.mediaType == "application/json", let entries = Self.entries(response) {
      return ToolResult(try await text(of: entries, in: place))
    }
    return try OpenedFile(place.description, response).result(lines: lines)
  }

  private static func entries(_ response: WebResponse) -> [JSONValue]? {
    guard let entries = (try? JSONValue(parsing: response.body))?.array, !entries.isEmpty,
      entries.allSatisfy({ $0["git_url"] != nil && $0["type"]?.string != nil })
    else { return nil }
    return entries
  }

  // MARK: Directories

  /// What the first page of a repository says.
  func read(_ repository: GitHubRepository) async throws -> String {
    let about = try await api.get(repository.path, [], "The repository \(repository)")
    var lines = ["# \((about["full_name"]?.string ?? "\(repository)").oneLine())"]
    if let text = about["description"]?.string, !text.isEmpty { lines.append(text.cut(to: 2000)) }
    var facts: [String] = []
    func add(_ label: String, _ value: String?) {
      if let value, !value.isEmpty { facts.append("\(label): \(value.oneLine())") }
    }
    add("Website", about["homepage"]?.string)
    add("Language", about["language"]?.string)
    add("License", about["license"]?["name"]?.string)
    let topics = about["topics"]?.array?.prefix(30).compactMap(\.string) ?? []
    add("Topics", topics.joined(separator: ", "))
    add("Usual branch", about["default_branch"]?.string)
    add("Stars", about["stargazers_count"]?.integer.map(String.init))
    add("Fork of", about["parent"]?["full_name"]?.string)
    if about["archived"]?.bool == true { facts.append("Archived: nobody works on it any more.") }
    lines.append(facts.joined(separator: "\n"))
    let root = Place(repository: repository, path: [])
    if let response = try await api.find(root.method) {
      guard let entries = try api.service.json(response).array else { throw api.service.surprise }
      lines.append(try await text(of: entries, in: root, isPart: true))
    } else {
      lines.append("It is empty.")
    }
    return lines.joined(separator: "\n\n")
  }

  /// - Parameter isPart: the text around it has a title already.
  private func text(
    of entries: [JSONValue], in place: Place, isPart: Bool = false
  ) async throws -> String {
    // GitHub lists no more.
    let maximum = 1000
    var directories: [String] = []
    var files: [String] = []
    var readme: String?
    for entry in entries.prefix(maximum) {
      guard let name = entry["name"]?.string else { throw api.service.surprise }
      switch entry["type"]?.string {
      case "dir"?: directories.append("- \(name.oneLine())/")
      case "file"?:
        files.append(
          "- \(name.oneLine())" + (entry["size"]?.integer.map { " (\(sizeText($0)))" } ?? ""))
        let isReadme = name.lowercased().split(separator: ".").first == "readme"
        if isReadme, readme == nil || name.lowercased() == "readme.md" { readme = name }
      default:
        files.append("- \(name.oneLine()) (\(entry["type"]?.string?.oneLine(to: 20) ?? "?"))")
      }
    }
    var text = isPart ? "## Files" : "# \(place.description)"
    text += "\n\n" + (directories + files).joined(separator: "\n")
    if entries.count >= maximum { text += "\n[cut: GitHub lists only the first \(maximum)]" }
    if let readme {
      var place = place
      place.path.append(readme)
      if let response = try await api.find(
        place.method, place.query, accept: GitHubAPI.raw, limit: 64 << 10),
        case .text(let contents) = FileContents(response.body, isCut: response.isCut)
      {
        text += "\n\n## \(readme.oneLine())\n\n\(contents)" + (response.isCut ? "\n[cut]" : "")
      }
    }
    return text
  }
}
