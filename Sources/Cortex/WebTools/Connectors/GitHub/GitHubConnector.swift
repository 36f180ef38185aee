package import Agent
package import Core
package import HTTPClient
import JSON

/// Reads GitHub repositories, files, issues, pull requests, commits, releases and gists for the
/// agent's `open_url` tool.
///
/// Every user of the agent can read whatever the token can, so scope the token accordingly.
package struct GitHubConnector: Connector {
  private let api: GitHubAPI
  private let site: HTTPOrigin

  /// For GitHub Enterprise, `api` is `https://HOST/api/v3` and `site` is the origin of the web
  /// interface.
  package init(
    client: any WebClient, token: String,
    api: WebAddress = WebAddress(
      origin: HTTPOrigin(usesTLS: true, host: "api.github.com"), path: ""),
    site: HTTPOrigin = HTTPOrigin(usesTLS: true, host: "github.com"),
    time: any TimeSource = SystemTime()
  ) {
    self.api = GitHubAPI(
      ServiceAPI(name: "GitHub", client: client, base: api), token: token, time: time)
    self.site = site
  }

  package var account: String { "github" }

  package func canOpen(_ address: WebAddress) -> Bool { GitHubResource(address, site: site) != nil }

  package func open(
    _ link: WebLink, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    guard let resource = GitHubResource(link.address, site: site) else {
      throw ToolError("This is not a supported GitHub URL.")
    }
    let source = link.address.description
    switch resource {
    case .repository(let repository):
      progress("reading \(repository) on GitHub")
      return ToolResult(try await read(repository), source: source)
    case .contents(let repository, let location, let isFile):
      progress("reading \(location.last ?? "") of \(repository) on GitHub")
      var result = try await read(
        location, of: repository, isFile: isFile, lines: LineRange(fragment: link.fragment))
      result.source = source
      return result
    case .discussion(let repository, let number):
      progress("reading \(repository)#\(number) on GitHub")
      let text = try await readDiscussion(number, of: repository, fragment: link.fragment)
      return ToolResult(text, source: source)
    case .commit(let repository, let hash):
      progress("reading a commit of \(repository) on GitHub")
      return ToolResult(try await readCommit(hash, of: repository), source: source)
    case .releases(let repository):
      progress("reading releases of \(repository) on GitHub")
      return ToolResult(try await readReleases(of: repository), source: source)
    case .release(let repository, let tag):
      progress("reading a release of \(repository) on GitHub")
      return ToolResult(try await readRelease(tag, of: repository), source: source)
    case .gist(let id):
      progress("reading a gist on GitHub")
      return ToolResult(try await readGist(id), source: source)
    }
  }

  // MARK: Files

  /// A path in a repository at a Git ref.
  private struct ContentLocation {
    let repository: GitHubRepository
    /// A branch, tag or commit. Nil means the default branch.
    var ref: String?
    var path: [String]

    var apiPath: String { "\(repository.path)/contents\(ServiceAPI.escaped(path))" }
    var query: [(String, String)] { ref.map { [("ref", $0)] } ?? [] }
    var name: String { path.isEmpty ? "\(repository)" : path.joined(separator: "/").oneLine() }
    var description: String {
      (path.isEmpty ? "" : "\(name) of ") + "\(repository)" + (ref.map { " at \($0)" } ?? "")
    }
  }

  private func read(
    _ location: [String], of repository: GitHubRepository, isFile: Bool, lines: LineRange?
  ) async throws -> ToolResult {
    // A ref may also be written as refs/heads/BRANCH or refs/tags/TAG.
    let isQualifiedRef =
      location.count > 2 && location[0] == "refs" && ["heads", "tags"].contains(location[1])
    let shortest = isQualifiedRef ? 3 : 1
    if let result = try await read(
      Self.content(repository, location, refLength: shortest), isFile: isFile, lines: lines)
    {
      return result
    }
    for namespace in isQualifiedRef ? [""] : ["refs/heads/", "refs/tags/"] {
      guard
        let end = try await refLength(
          in: location, of: repository, namespace: namespace, atLeast: shortest + 1),
        let result = try await read(
          Self.content(repository, location, refLength: end), isFile: isFile, lines: lines)
      else { continue }
      return result
    }
    throw GitHubAPI.missing("\(location.joined(separator: "/").oneLine()) of \(repository)")
  }

  private static func content(
    _ repository: GitHubRepository, _ location: [String], refLength end: Int
  ) -> ContentLocation {
    ContentLocation(
      repository: repository, ref: location[..<end].joined(separator: "/"),
      path: Array(location[end...]))
  }

  /// Returns how many components of `location` form a branch or tag name that contains a slash.
  ///
  /// The match is unique: if a branch `a/b` exists, Git allows neither `a` nor `a/b/c`.
  private func refLength(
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

  private func read(_ content: ContentLocation, isFile: Bool, lines: LineRange?) async throws
    -> ToolResult?
  {
    if isFile, !content.path.isEmpty { return try await readFile(content, lines) }
    guard let response = try await api.find(content.apiPath, content.query) else { return nil }
    let payload = try api.service.json(response)
    if let entries = payload.array { return ToolResult(try await text(of: entries, in: content)) }
    switch payload["type"]?.string {
    case "file"?, "symlink"?: return try await readFile(content, lines)
    case "submodule"?:
      let target = payload["submodule_git_url"]?.string?.oneLine() ?? "another repository"
      return ToolResult("\(content.description) is a submodule: \(target)")
    default: throw api.service.unexpectedResponse
    }
  }

  private func readFile(_ content: ContentLocation, _ lines: LineRange?) async throws -> ToolResult?
  {
    guard
      let response = try await api.find(
        content.apiPath, content.query, accept: GitHubAPI.raw, limit: FileContents.maximumBytes)
    else { return nil }
    // If the path is a directory, GitHub returns its entries instead.
    if response.mediaType == "application/json", let entries = Self.entries(response) {
      return ToolResult(try await text(of: entries, in: content))
    }
    return try DownloadedFile(content.description, response).result(lines: lines)
  }

  private static func entries(_ response: WebResponse) -> [JSONValue]? {
    guard let entries = (try? JSONValue(parsing: response.body))?.array, !entries.isEmpty,
      entries.allSatisfy({ $0["git_url"] != nil && $0["type"]?.string != nil })
    else { return nil }
    return entries
  }

  // MARK: Directories

  /// Returns a repository's description, top-level files and README.
  private func read(_ repository: GitHubRepository) async throws -> String {
    let metadata = try await api.get(repository.path, [], "The repository \(repository)")
    var lines = ["# \((metadata["full_name"]?.string ?? "\(repository)").oneLine())"]
    if let text = metadata["description"]?.string, !text.isEmpty {
      lines.append(text.truncated(to: 2000))
    }
    var details: [String] = []
    func add(_ label: String, _ value: String?) {
      if let value, !value.isEmpty { details.append("\(label): \(value.oneLine())") }
    }
    add("Website", metadata["homepage"]?.string)
    add("Language", metadata["language"]?.string)
    add("License", metadata["license"]?["name"]?.string)
    let topics = metadata["topics"]?.array?.prefix(30).compactMap(\.string) ?? []
    add("Topics", topics.joined(separator: ", "))
    add("Default branch", metadata["default_branch"]?.string)
    add("Stars", metadata["stargazers_count"]?.integer.map(String.init))
    add("Fork of", metadata["parent"]?["full_name"]?.string)
    if metadata["archived"]?.bool == true {
      details.append("Archived: no longer maintained.")
    }
    lines.append(details.joined(separator: "\n"))
    let root = ContentLocation(repository: repository, path: [])
    if let response = try await api.find(root.apiPath) {
      guard let entries = try api.service.json(response).array else {
        throw api.service.unexpectedResponse
      }
      lines.append(try await text(of: entries, in: root, omitsTitle: true))
    } else {
      lines.append("It is empty.")
    }
    return lines.joined(separator: "\n\n")
  }

  /// Formats a directory listing. `omitsTitle` means that the surrounding text already has a title.
  private func text(
    of entries: [JSONValue], in content: ContentLocation, omitsTitle: Bool = false
  ) async throws -> String {
    // GitHub's limit.
    let maximum = 1000
    var directories: [String] = []
    var files: [String] = []
    var readme: String?
    for entry in entries.prefix(maximum) {
      guard let name = entry["name"]?.string else { throw api.service.unexpectedResponse }
      switch entry["type"]?.string {
      case "dir"?: directories.append("- \(name.oneLine())/")
      case "file"?:
        files.append(
          "- \(name.oneLine())" + (entry["size"]?.integer.map { " (\(formatSize($0)))" } ?? ""))
        let isReadme = name.lowercased().split(separator: ".").first == "readme"
        if isReadme, readme == nil || name.lowercased() == "readme.md" { readme = name }
      default:
        files.append("- \(name.oneLine()) (\(entry["type"]?.string?.oneLine(to: 20) ?? "?"))")
      }
    }
    var text = omitsTitle ? "## Files" : "# \(content.description)"
    text += "\n\n" + (directories + files).joined(separator: "\n")
    if entries.count >= maximum { text += "\n[cut: GitHub lists only the first \(maximum)]" }
    if let readme {
      var content = content
      content.path.append(readme)
      if let response = try await api.find(
        content.apiPath, content.query, accept: GitHubAPI.raw, limit: 64 << 10),
        case .text(let contents) = FileContents(response.body, isTruncated: response.isTruncated)
      {
        text +=
          "\n\n## \(readme.oneLine())\n\n\(contents)" + (response.isTruncated ? "\n[cut]" : "")
      }
    }
    return text
  }

  // MARK: Issues

  /// The size limit of a comment or description, in bytes.
  private static let maximumCommentBytes = 32 << 10

  /// Reads an issue or pull request. `fragment` may name a comment: `issuecomment-1`.
  private func readDiscussion(
    _ number: Int, of repository: GitHubRepository, fragment: String?
  ) async throws -> String {
    let path = "\(repository.path)/issues/\(number)"
    // Every pull request is an issue too.
    let issue = try await api.get(path, [], "The issue or pull request \(repository)#\(number)")
    guard let title = issue["title"]?.string else { throw api.service.unexpectedResponse }
    async let comments = api.list("\(path)/comments")
    let isPullRequest = issue["pull_request"]?.object != nil
    async let changes = isPullRequest ? readChanges(number, of: repository) : nil
    let (pull, reviews, files) = try await changes ?? ("", "", "")

    let state = issue["state"]?.string ?? "?"
    let reason = issue["state_reason"]?.string.map { " (\($0.replacing("_", with: " ")))" } ?? ""
    var head = isPullRequest ? "Pull request" : "Issue"
    head += " \(repository)#\(number) by \(Self.author(issue)), \((state + reason).oneLine())"
    let labels = issue["labels"]?.array?.prefix(50).compactMap { $0["name"]?.string } ?? []
    let assignees = issue["assignees"]?.array?.prefix(20).compactMap { $0["login"]?.string } ?? []
    if !labels.isEmpty { head += "\nLabels: \(labels.joined(separator: ", ").oneLine())" }
    if !assignees.isEmpty {
      head += "\nAssigned to: \(assignees.joined(separator: ", ").oneLine())"
    }
    if let milestone = issue["milestone"]?["title"]?.string {
      head += "\nMilestone: \(milestone.oneLine())"
    }
    let body = issue["body"]?.string ?? ""
    let parts = [
      "# \(title.oneLine())", head + pull,
      body.isEmpty ? "No description." : body.truncated(to: Self.maximumCommentBytes),
      try await text(of: comments, in: repository, linked: fragment), reviews, files,
    ]
    return parts.filter { !$0.isEmpty }.joined(separator: "\n\n")
  }

  private func text(
    of comments: GitHubList, in repository: GitHubRepository, linked fragment: String?
  ) async throws -> String {
    guard !comments.first.isEmpty else { return "No comments." }
    let prefix = "issuecomment-"
    let linked = fragment.flatMap { $0.hasPrefix(prefix) ? Int($0.dropFirst(prefix.count)) : nil }
    var parts = ["## Comments"]
    func add(_ comments: [JSONValue]) {
      for comment in comments {
        let note = linked != nil && comment["id"]?.integer == linked ? " (the linked comment)" : ""
        parts.append("### \(Self.author(comment))\(note)\n\n\(Self.body(comment))")
      }
    }
    add(comments.first)
    if comments.omittedCount > 0 {
      parts.append("[cut: \(comments.omittedCount) comments]")
      if let linked, !comments.all.contains(where: { $0["id"]?.integer == linked }),
        let response = try await api.find("\(repository.path)/issues/comments/\(linked)")
      {
        add([try api.service.json(response)])
      }
    }
    add(comments.last)
    return parts.joined(separator: "\n\n")
  }

  // MARK: Pull requests

  /// Returns extra header lines, the reviews and the changed files.
  private func readChanges(
    _ number: Int, of repository: GitHubRepository
  ) async throws -> (String, String, String) {
    let path = "\(repository.path)/pulls/\(number)"
    async let reviews = api.list("\(path)/reviews")
    async let comments = api.list("\(path)/comments")
    async let files = api.list("\(path)/files", pages: 1)
    let pull = try await api.get(path, [], "The pull request \(repository)#\(number)")
    let count = pull["changed_files"]?.integer
    var head = pull["merged"]?.bool == true ? ", merged" : ""
    if pull["draft"]?.bool == true { head += ", a draft" }
    let (from, to) = (pull["head"]?["label"]?.string, pull["base"]?["ref"]?.string)
    head += "\nFrom \((from ?? "?").oneLine()) into \((to ?? "?").oneLine())"
    if let commits = pull["commits"]?.integer { head += ", \(formatCount(commits, "commit"))" }
    return (
      head, try await Self.text(ofReviews: reviews, comments: comments),
      try await GitHubDiff.text(files.first, count: count)
    )
  }

  private static func text(ofReviews reviews: GitHubList, comments: GitHubList) -> String {
    var parts: [String] = []
    for review in reviews.all {
      let state = (review["state"]?.string ?? "").lowercased().replacing("_", with: " ")
      let body = body(review)
      // Line comments also appear as reviews with an empty body.
      if state == "commented", body.isEmpty { continue }
      parts.append("### \(author(review, "submitted_at")): \(state.oneLine())\n\n\(body)")
    }
    for comment in comments.all {
      let line = comment["line"]?.integer ?? comment["original_line"]?.integer
      let position = (comment["path"]?.string ?? "?").oneLine() + (line.map { ":\($0)" } ?? "")
      parts.append("### \(author(comment)) on \(position)\n\n\(body(comment))")
    }
    let omittedCount = reviews.omittedCount + comments.omittedCount
    if omittedCount > 0 { parts.append("[cut: \(omittedCount) reviews and comments]") }
    return parts.isEmpty ? "" : (["## Reviews"] + parts).joined(separator: "\n\n")
  }

  // MARK: Parts

  /// Formats the author and time as `alice, 2027-01-31 12:00 UTC`.
  private static func author(_ value: JSONValue, _ time: String = "created_at") -> String {
    let name = (value["user"]?["login"]?.string ?? "unknown").oneLine()
    return "\(name), \(formatTime(value[time]?.string))"
  }

  private static func body(_ value: JSONValue) -> String {
    (value["body"]?.string ?? "").truncated(to: maximumCommentBytes)
  }

  // MARK: Commits, releases and gists

  private func readCommit(_ hash: String, of repository: GitHubRepository) async throws -> String {
    let commit = try await api.get(
      "\(repository.path)/commits/\(hash)", [("per_page", String(GitHubList.pageSize))],
      "The commit \(hash) of \(repository)")
    guard let message = commit["commit"]?["message"]?.string else {
      throw api.service.unexpectedResponse
    }
    let author = commit["commit"]?["author"]
    let name = (commit["author"]?["login"]?.string ?? author?["name"]?.string ?? "?").oneLine()
    let parents = commit["parents"]?.array?.prefix(8).compactMap { $0["sha"]?.string?.prefix(12) }
    let files = commit["files"]?.array ?? []
    return """
      # Commit \((commit["sha"]?.string ?? hash).oneLine(to: 64)) of \(repository)

      By \(name), \(formatTime(author?["date"]?.string))
      Parents: \((parents ?? []).joined(separator: ", "))

      \(message.truncated(to: 32 << 10))

      \(GitHubDiff.text(Array(files.prefix(GitHubList.pageSize)), count: nil))
      """ + (files.count >= GitHubList.pageSize ? "\n\n[cut: there may be more files]" : "")
  }

  private func readReleases(of repository: GitHubRepository) async throws -> String {
    let payload = try await api.get(
      "\(repository.path)/releases", [("per_page", "10")], "The repository \(repository)")
    guard let releases = payload.array else { throw api.service.unexpectedResponse }
    if releases.isEmpty { return "\(repository) has no releases." }
    let texts = releases.prefix(10).map { Self.text(ofRelease: $0, limit: 8 << 10) }
    return "# The latest releases of \(repository)\n\n" + texts.joined(separator: "\n\n")
  }

  private func readRelease(_ tag: String?, of repository: GitHubRepository) async throws -> String {
    let path = tag.map { "tags/" + PercentEncoding.encode($0, keepsSlash: true) } ?? "latest"
    let release = try await api.get(
      "\(repository.path)/releases/\(path)", [],
      (tag.map { "The release \($0.oneLine())" } ?? "The latest release") + " of \(repository)")
    return "# A release of \(repository)\n\n" + Self.text(ofRelease: release, limit: 64 << 10)
  }

  private static func text(ofRelease release: JSONValue, limit: Int) -> String {
    let tag = (release["tag_name"]?.string ?? "?").oneLine()
    let name = release["name"]?.string ?? ""
    var text = "## \(name.isEmpty ? tag : name.oneLine())\n\nTag \(tag)"
    text += ", \(formatTime(release["published_at"]?.string))"
    if release["prerelease"]?.bool == true { text += ", a prerelease" }
    if let body = release["body"]?.string, !body.isEmpty {
      text += "\n\n" + body.truncated(to: limit)
    }
    let files = release["assets"]?.array ?? []
    for file in files.prefix(50) {
      let size = file["size"]?.integer.map { " (\(formatSize($0)))" } ?? ""
      text += "\n- file \((file["name"]?.string ?? "?").oneLine())\(size)"
    }
    if files.count > 50 { text += "\n[cut: \(files.count - 50) more files]" }
    return text
  }

  private func readGist(_ id: String) async throws -> String {
    let gist = try await api.get("/gists/\(id)", [], "The gist \(id)")
    guard let files = gist["files"]?.object?.members else { throw api.service.unexpectedResponse }
    var budget = TextBudget(FileContents.maximumTextBytes)
    let owner = (gist["owner"]?["login"]?.string ?? "unknown").oneLine()
    var parts = ["# A gist of \(owner), \(formatTime(gist["updated_at"]?.string))"]
    if let text = gist["description"]?.string, !text.isEmpty {
      parts.append(text.truncated(to: 2000))
    }
    // GitHub returns at most 300 files.
    for (name, file) in files.prefix(300) {
      let text = file["content"]?.string.flatMap { budget.take($0) }
      let note = file["truncated"]?.bool == true ? "\n[cut by GitHub]" : ""
      parts.append("## \(name.oneLine())\n\n" + (text?.fenced() ?? "[cut]") + note)
    }
    return parts.joined(separator: "\n\n")
  }
}
