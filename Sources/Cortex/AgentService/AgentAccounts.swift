import HTTPClient
import ServiceKit
import WebTools

/// The accounts with which agents read GitHub, Slack and Google Drive. A service without an account
/// is fetched like any other website.
struct AgentAccounts: Sendable {
  var github: Secret?
  /// Each URL replaces the service's public one, if set.
  var githubURL: WebAddress?
  var slack: Secret?
  var slackURL: WebAddress?
  var google: GoogleCredentials?
  var googleURL: WebAddress?

  func connectors(_ client: some WebClient) -> [any Connector] {
    var connectors: [any Connector] = []
    if let token = github?.reveal {
      connectors.append(
        githubURL.map {
          GitHubConnector(
            client: client, token: token, api: $0.appending("/api/v3"), site: $0.origin)
        } ?? GitHubConnector(client: client, token: token))
    }
    if let token = slack?.reveal {
      connectors.append(
        slackURL.map {
          SlackConnector(client: client, token: token, api: $0.appending("/api"), files: $0.origin)
        } ?? SlackConnector(client: client, token: token))
    }
    if let google {
      connectors.append(
        googleURL.map {
          GoogleDriveConnector(
            client: client, credentials: google, drive: $0.appending("/drive/v3"),
            sheets: $0.appending("/v4"), tokens: $0.appending("/token"))
        } ?? GoogleDriveConnector(client: client, credentials: google))
    }
    return connectors
  }
}

extension WebAddress {
  fileprivate func appending(_ path: String) -> WebAddress {
    WebAddress(origin: origin, path: path)
  }
}
