import Core
import HTTPClient

/// A repository of GitHub.
struct GitHubRepository: Hashable, CustomStringConvertible {
  let owner: String
  let name: String

  var description: String { "\(owner)/\(name)" }
  /// Of its methods in the API.
  var path: String { "/repos/\(owner)/\(name)" }
}

/// What a page of GitHub shows, as far as its address tells.
enum GitHubResource: Hashable {
  case repository(GitHubRepository)
  /// - location: the name of a branch, a tag or a commit, then the path in it. Where the one ends and
  ///   the other begins only GitHub knows: branches may have slashes in their names.
  case contents(GitHubRepository, location: [String], isFile: Bool)
  /// An issue or a pull request: they share their numbers.
  case discussion(GitHubRepository, Int)
  case commit(GitHubRepository, String)
  case releases(GitHubRepository)
  /// - tag: nil is the latest one.
  case release(GitHubRepository, tag: String?)
  case gist(String)

  /// - Parameter site: GitHub itself, or a server of GitHub Enterprise.
  init?(_ address: WebAddress, site: HTTPOrigin) {
    guard let parts = Self.parts(of: address.path) else { return nil }
    let isPublic = site.host == "github.com"
    switch address.origin.host {
    case site.host,
      "www.github.com" where isPublic:
      guard address.origin.port == site.port || address.origin.port == 80 else { return nil }
      self.init(parts, isPublic: isPublic)
    case "raw.githubusercontent.com" where isPublic:
      guard parts.count >= 4, let repository = Self.repository(parts) else { return nil }
      self = .contents(repository, location: Array(parts[2...]), isFile: true)
    case "gist.github.com" where isPublic: self.init(gist: parts)
    default: return nil
    }
  }

  private init?(_ parts: [String], isPublic: Bool) {
    if !isPublic, parts.first == "gist" {
      self.init(gist: Array(parts.dropFirst()))
      return
    }
    guard let repository = Self.repository(parts) else { return nil }
    let rest = Array(parts.dropFirst(3))
    switch (parts.count > 2 ? parts[2] : nil, rest.count) {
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

  /// `/OWNER/ID` or `/ID`, and maybe a version, which is not looked at.
  private init?(gist parts: [String]) {
    guard let id = parts.prefix(2).last(where: { $0.utf8.count >= 20 && Self.isHash($0) }) else {
      return nil
    }
    self = .gist(id)
  }

  /// Nil if one of them could lead elsewhere in the API.
  private static func parts(of path: String) -> [String]? {
    var parts: [String] = []
    for part in path.utf8.split(separator: UInt8(ascii: "/")) {
      guard let text = PercentEncoding.decodeText(part) else { return nil }
      // An escaped slash is one to GitHub.
      for name in text.split(separator: "/") {
        guard name != ".", name != "..", !name.utf8.contains(where: { $0 < 0x20 }) else {
          return nil
        }
        parts.append(String(name))
      }
    }
    return parts.count <= 256 ? parts : nil
  }

  private static func repository(_ parts: [String]) -> GitHubRepository? {
    guard parts.count >= 2, !reservedPaths.contains(parts[0].lowercased()) else { return nil }
    let isName: (String) -> Bool = { name in
      name.utf8.allSatisfy { byte in
        byte.isASCIILetter || byte.isASCIIDigit || "-_.".utf8.contains(byte)
      }
    }
    guard isName(parts[0]), isName(parts[1]) else { return nil }
    let name = parts[1].hasSuffix(".git") ? String(parts[1].dropLast(4)) : parts[1]
    return name.isEmpty ? nil : GitHubRepository(owner: parts[0], name: name)
  }

  private static func isHash(_ text: String) -> Bool {
    (4...64).contains(text.utf8.count)
      && text.utf8.allSatisfy { Character(Unicode.Scalar($0)).isHexDigit }
  }

  /// Where pages of GitHub itself are.
  private static let reservedPaths: Set<String> = [
    "about", "apps", "collections", "contact", "customer-stories", "enterprise", "events",
    "explore", "features", "login", "marketplace", "notifications", "orgs", "readme", "resources",
    "search", "security", "settings", "site", "solutions", "sponsors", "stars", "topics",
    "trending", "users",
  ]
}
