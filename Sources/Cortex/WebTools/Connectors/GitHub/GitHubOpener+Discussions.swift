import Agent
import Core
import JSON

extension GitHubOpener {
  /// The most bytes of one comment, and of a description.
  private static let maximumComment = 32 << 10

  /// - Parameter fragment: may name a comment: `issuecomment-1`.
  func readDiscussion(
    _ number: Int, of repository: GitHubRepository, fragment: String?
  ) async throws -> String {
    let path = "\(repository.path)/issues/\(number)"
    // Every pull request is an issue too.
    let issue = try await api.get(path, [], "The issue or pull request \(repository)#\(number)")
    guard let title = issue["title"]?.string else { throw api.service.surprise }
    async let comments = api.list("\(path)/comments")
    let isPullRequest = issue["pull_request"]?.object != nil
    async let changes = isPullRequest ? readChanges(number, of: repository) : nil
    let (pull, reviews, files) = try await changes ?? ("", "", "")

    let state = issue["state"]?.string ?? "?"
    let reason = issue["state_reason"]?.string.map { " (\($0.replacing("_", with: " ")))" } ?? ""
    var head = isPullRequest ? "Pull request" : "Issue"
    head += " \(repository)#\(number) by \(Self.author(issue)), \((state + reason).oneLine())"
    let labels = issue["labels"]?.array?.prefix(50).compactMap { $0["name"]?.string } ?? []
    let people = issue["assignees"]?.array?.prefix(20).compactMap { $0["login"]?.string } ?? []
    if !labels.isEmpty { head += "\nLabels: \(labels.joined(separator: ", ").oneLine())" }
    if !people.isEmpty { head += "\nAssigned to: \(people.joined(separator: ", ").oneLine())" }
    if let milestone = issue["milestone"]?["title"]?.string {
      head += "\nMilestone: \(milestone.oneLine())"
    }
    let body = issue["body"]?.string ?? ""
    let parts = [
      "# \(title.oneLine())", head + pull,
      body.isEmpty ? "No description." : body.cut(to: Self.maximumComment),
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
    if comments.leftOut > 0 {
      parts.append("[cut: \(comments.leftOut) comments]")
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

  /// - Returns: more lines for the head, what reviewers said, and the changed files.
  private func readChanges(
    _ number: Int, of repository: GitHubRepository
  ) async throws -> (String, String, String) {
    let path = "\(repository.path)/pulls/\(number)"
    async let reviews = api.list("\(path)/reviews")
    async let remarks = api.list("\(path)/comments")
    async let files = api.list("\(path)/files", pages: 1)
    let pull = try await api.get(path, [], "The pull request \(repository)#\(number)")
    let count = pull["changed_files"]?.integer
    var head = pull["merged"]?.bool == true ? ", merged" : ""
    if pull["draft"]?.bool == true { head += ", a draft" }
    let (from, to) = (pull["head"]?["label"]?.string, pull["base"]?["ref"]?.string)
    head += "\nFrom \((from ?? "?").oneLine()) into \((to ?? "?").oneLine())"
    if let commits = pull["commits"]?.integer { head += ", \(countText(commits, "commit"))" }
    return (
      head, try await Self.text(ofReviews: reviews, remarks: remarks),
      try await GitHubChanges.text(files.first, count: count)
    )
  }

  private static func text(ofReviews reviews: GitHubList, remarks: GitHubList) -> String {
    var parts: [String] = []
    for review in reviews.all {
      let state = (review["state"]?.string ?? "").lowercased().replacing("_", with: " ")
      let body = body(review)
      // Remarks on lines come as reviews without words of their own.
      if state == "commented", body.isEmpty { continue }
      parts.append("### \(author(review, "submitted_at")): \(state.oneLine())\n\n\(body)")
    }
    for remark in remarks.all {
      let line = remark["line"]?.integer ?? remark["original_line"]?.integer
      let place = (remark["path"]?.string ?? "?").oneLine() + (line.map { ":\($0)" } ?? "")
      parts.append("### \(author(remark)) on \(place)\n\n\(body(remark))")
    }
    let leftOut = reviews.leftOut + remarks.leftOut
    if leftOut > 0 { parts.append("[cut: \(leftOut) reviews and remarks]") }
    return parts.isEmpty ? "" : (["## Reviews"] + parts).joined(separator: "\n\n")
  }

  // MARK: Parts

  /// `alice, 2027-01-31 12:00 UTC`.
  static func author(_ value: JSONValue, _ time: String = "created_at") -> String {
    let name = (value["user"]?["login"]?.string ?? "somebody").oneLine()
    return "\(name), \(SystemTime.text(value[time]?.string))"
  }

  private static func body(_ value: JSONValue) -> String {
    (value["body"]?.string ?? "").cut(to: maximumComment)
  }
}
