package import Agent
package import HTTPClient

/// Reads repositories, files, issues, pull requests, commits, releases and gists.
///
/// With its token it sees whatever the token's owner sees: give it one for what everybody who may ask
/// the agent may read.
package struct GitHubOpener: Opener {
  let api: GitHubAPI
  private let site: HTTPOrigin

  /// - Parameters:
  ///   - api: `https://HOST/api/v3` for a server of GitHub Enterprise.
  ///   - site: where people see the pages.
  ///   - now: seconds since 1970.
  package init(
    client: any WebClient, token: String,
    api: WebAddress = WebAddress(
      origin: HTTPOrigin(usesTLS: true, host: "api.github.com"), path: ""),
    site: HTTPOrigin = HTTPOrigin(usesTLS: true, host: "github.com"),
    now: @escaping @Sendable () -> Int64 = { SystemTime.now }
  ) {
    self.api = GitHubAPI(
      ServiceAPI(name: "GitHub", client: client, base: api), token: token, now: now)
    self.site = site
  }

  package func canOpen(_ address: WebAddress) -> Bool { GitHubPage(address, site: site) != nil }

  package func open(
    _ link: WebLink, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    guard let page = GitHubPage(link.address, site: site) else {
      throw ToolFailure("This is no page of GitHub that can be read.")
    }
    let source = link.address.description
    switch page {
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
}
