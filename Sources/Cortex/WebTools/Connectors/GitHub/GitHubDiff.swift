import Core
import JSON

/// Formats the files changed by a GitHub commit or pull request as Markdown for the model.
enum GitHubDiff {
  /// Size limits in bytes, for one patch and for all patches.
  private static let maximumPatchBytes = 16 << 10
  private static let maximumTextBytes = 128 << 10

  /// `count` is the total number of changed files, if known.
  static func text(_ files: [JSONValue], count: Int?) -> String {
    var budget = TextBudget(maximumTextBytes)
    var parts = ["## Changed files (\(count ?? files.count))"]
    for file in files {
      let name = (file["filename"]?.string ?? "?").oneLine()
      var title = "### \(name) (\((file["status"]?.string ?? "changed").oneLine(to: 20))"
      if let old = file["previous_filename"]?.string { title += " from \(old.oneLine())" }
      if let added = file["additions"]?.integer, let removed = file["deletions"]?.integer {
        title += ", +\(added) −\(removed)"
      }
      title += ")"
      if let patch = file["patch"]?.string {
        let shown = budget.take(patch, atMost: maximumPatchBytes)
        title += "\n\n" + (shown?.fenced("diff") ?? "[cut]")
      }
      parts.append(title)
    }
    if let count, count > files.count { parts.append("[cut: \(count - files.count) more files]") }
    return parts.joined(separator: "\n\n")
  }
}
