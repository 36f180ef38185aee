import Core
import HTTPClient

/// The owner and name of a GitHub repository.
struct GitHubRepository: Hashable, CustomStringConvertible {
  let owner: String
  let name: String

  var description: String { "\(owner)/\(name)" }
  /// The repository's path in the API.
  var path: String { "/repos/\(owner)/\(name)" }
}

/// The resource that a GitHub URL refers to.
enum GitHubResource: Hashable {
  case repository(GitHubRepository)
  /// `location` is a ref followed by a path. Refs may contain slashes, so only GitHub can tell
  /// where the path starts.
  case contents(GitHubRepository, location: [String], isFile: Bool)
  /// An issue or pull request. They share one sequence of numbers.
  case discussion(GitHubRepository, Int)
  case commit(GitHubRepository, String)
  case releases(GitHubRepository)
  /// A nil tag means the latest release.
  case release(GitHubRepository, tag: String?)
  case gist(String)

  /// `site` is github.com or a GitHub Enterprise server.
  init?(_ address: WebAddress, site: HTTPOrigin) {
    guard let components = Self.components(of: address.path) else { return nil }
    let isPublic = site.host == "github.com"
    switch address.origin.host {
    case site.host,
      "www.github.com" where isPublic:
      guard address.origin.port == site.port || address.origin.port == 80 else { return nil }
      self.init(components, isPublic: isPublic)
    case "raw.githubusercontent.com" where isPublic:
      guard components.count >= 4, let repository = Self.repository(components) else { return nil }
      self = .contents(repository, location: Array(components[2...]), isFile: true)
    case "gist.github.com" where isPublic: self.init(gist: components)
    default: return nil
    }
  }

  private init?(_ components: [String], isPublic: Bool) {
    if !isPublic, components.first == "gist" {
      self.init(gist: Array(components.dropFirst()))
      return
    }
    guard let repository = Self.repository(components) else { return nil }
    let rest = Array(components.dropFirst(3))
    switch (components.count > 2 ? components[2] : nil, rest.count) {
    case (nil, _): self = .repository(repository)
    case ("tree", 1...): self = .contents(repository, location: rest, isFile: false)
    case ("blob", 2...), ("raw", 2...), ("blame", 2...):
      self = .contents(repository, location: rest, isFile: true)
    case ("pull", 3) where rest[1] == "commits" && Self.isHash(rest[2]),
      ("commit", 1) where Self.isHash(rest[0]):
      self = .commit(repository, rest[rest.count - 1])
    case ("issues", 1), ("pull", 1...):
      guard let number = Int(rest[0]), number > 0 else { return nil }
      self = .discussion(repository, number)
    case ("releases", 0): self = .releases(repository)
    case ("releases", 1) where rest[0] == "latest": self = .release(repository, tag: nil)
    case ("releases", 2...) where rest[0] == "tag":
      self = .release(repository, tag: rest.dropFirst().joined(separator: "/"))
    default: return nil
    }
  }

  /// Parses `/OWNER/ID` or `/ID`. A trailing revision is ignored.
  private init?(gist components: [String]) {
    guard let id = components.prefix(2).last(where: { $0.utf8.count >= 20 && Self.isHash($0) })
    else {
      return nil
    }
    self = .gist(id)
  }

  /// Returns the decoded path components, or nil if they would allow path traversal in the API.
  private static func components(of path: String) -> [String]? {
    var components: [String] = []
    for component in path.utf8.split(separator: UInt8(ascii: "/")) {
      guard let text = PercentEncoding.decodeText(component) else { return nil }
      // GitHub treats an encoded slash as a separator.
      for name in text.split(separator: "/") {
        guard name != ".", name != "..", !name.utf8.contains(where: { $0 < 0x20 }) else {
          return nil
        }
        components.append(String(name))
      }
    }
    return components.count <= 256 ? components : nil
  }

  private static func repository(_ components: [String]) -> GitHubRepository? {
    guard components.count >= 2, !reservedPaths.contains(components[0].lowercased()) else {
      return nil
    }
    guard isName(components[0]), isName(components[1]) else { return nil }
    let name = components[1].hasSuffix(".git") ? String(components[1].dropLast(4)) : components[1]
    return name.isEmpty ? nil : GitHubRepository(owner: components[0], name: name)
  }

  private static func isName(_ text: String) -> Bool {
    text.utf8.allSatisfy { $0.isAlphanumeric(or: "-_.") }
  }

  private static func isHash(_ text: String) -> Bool {
    (4...64).contains(text.utf8.count) && text.utf8.allSatisfy { $0.hexDigitValue != nil }
  }

  /// Top-level paths of GitHub's own pages, which are not repository owners.
  private static let reservedPaths: Set<String> = [
    "about", "apps", "collections", "contact", "customer-stories", "enterprise", "events",
    "explore", "features", "login", "marketplace", "notifications", "orgs", "readme", "resources",
    "search", "security", "settings", "site", "solutions", "sponsors", "stars", "topics",
    "trending", "users",
  ]
}
