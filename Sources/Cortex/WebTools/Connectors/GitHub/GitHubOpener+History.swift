import Agent
import Core
import JSON

extension GitHubOpener {
  func readCommit(_ hash: String, of repository: GitHubRepository) async throws -> String {
    let commit = try await api.get(
      "\(repository.path)/commits/\(hash)", [("per_page", String(GitHubList.pageSize))],
      "The commit \(hash) of \(repository)")
    guard let message = commit["commit"]?["message"]?.string else { throw api.service.surprise }
    let author = commit["commit"]?["author"]
    let name = (commit["author"]?["login"]?.string ?? author?["name"]?.string ?? "?").oneLine()
    let parents = commit["parents"]?.array?.prefix(8).compactMap { $0["sha"]?.string?.prefix(12) }
    let files = commit["files"]?.array ?? []
    return """
      # Commit \((commit["sha"]?.string ?? hash).oneLine(to: 64)) of \(repository)

      By \(name), \(SystemTime.text(author?["date"]?.string))
      Parents: \((parents ?? []).joined(separator: ", "))

      \(message.cut(to: 32 << 10))

      \(GitHubChanges.text(Array(files.prefix(GitHubList.pageSize)), count: nil))
      """ + (files.count >= GitHubList.pageSize ? "\n\n[cut: there may be more files]" : "")
  }

  func readReleases(of repository: GitHubRepository) async throws -> String {
    let answer = try await api.get(
      "\(repository.path)/releases", [("per_page", "10")], "The repository \(repository)")
    guard let releases = answer.array else { throw api.service.surprise }
    if releases.isEmpty { return "\(repository) has no releases." }
    let texts = releases.prefix(10).map { Self.text(ofRelease: $0, limit: 8 << 10) }
    return "# The latest releases of \(repository)\n\n" + texts.joined(separator: "\n\n")
  }

  func readRelease(_ tag: String?, of repository: GitHubRepository) async throws -> String {
    let path = tag.map { "tags/" + PercentEncoding.encode($0, keepsSlash: true) } ?? "latest"
    let release = try await api.get(
      "\(repository.path)/releases/\(path)", [],
      "The release \((tag ?? "that is the latest").oneLine()) of \(repository)")
    return "# A release of \(repository)\n\n" + Self.text(ofRelease: release, limit: 64 << 10)
  }

  private static func text(ofRelease release: JSONValue, limit: Int) -> String {
    let tag = (release["tag_name"]?.string ?? "?").oneLine()
    let name = release["name"]?.string ?? ""
    var text = "## \(name.isEmpty ? tag : name.oneLine())\n\nTag \(tag)"
    text += ", \(SystemTime.text(release["published_at"]?.string))"
    if release["prerelease"]?.bool == true { text += ", a prerelease" }
    if let body = release["body"]?.string, !body.isEmpty { text += "\n\n" + body.cut(to: limit) }
    let files = release["assets"]?.array ?? []
    for file in files.prefix(50) {
      let size = file["size"]?.integer.map { " (\(sizeText($0)))" } ?? ""
      text += "\n- file \((file["name"]?.string ?? "?").oneLine())\(size)"
    }
    if files.count > 50 { text += "\n[cut: \(files.count - 50) more files]" }
    return text
  }

  func readGist(_ id: String) async throws -> String {
    let gist = try await api.get("/gists/\(id)", [], "The gist \(id)")
    guard let files = gist["files"]?.object?.members else { throw api.service.surprise }
    var room = TextRoom(FileContents.maximumText)
    let owner = (gist["owner"]?["login"]?.string ?? "somebody").oneLine()
    var parts = ["# A gist of \(owner), \(SystemTime.text(gist["updated_at"]?.string))"]
    if let text = gist["description"]?.string, !text.isEmpty { parts.append(text.cut(to: 2000)) }
    // GitHub sends 300 at most.
    for (name, file) in files.prefix(300) {
      let text = file["content"]?.string.flatMap { room.take($0) }
      let note = file["truncated"]?.bool == true ? "\n[cut by GitHub]" : ""
      parts.append("## \(name.oneLine())\n\n" + (text?.fenced() ?? "[cut]") + note)
    }
    return parts.joined(separator: "\n\n")
  }
}
