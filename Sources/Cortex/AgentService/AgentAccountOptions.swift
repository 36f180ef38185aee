import Core
import ArgumentParser
import HTTPClient
import ServiceKit
import WebTools

/// The options for the accounts that agents use. Every caller's agent sees what they can see.
struct AgentAccountOptions: ParsableArguments {
  @Option(
    secret: "github-token", help: "A file with a GitHub token. Alternatively, set GITHUB_TOKEN.")
  private var github: Secret?

  @Option(
    "github-url", .origin,
    help: "The URL of a GitHub Enterprise server (default: https://github.com).")
  private var githubURL: WebAddress?

  @Option(
    secret: "slack-bot-token",
    help: "A file with a Slack bot token. Alternatively, set SLACK_BOT_TOKEN.")
  private var slack: Secret?

  @Option("slack-url", .origin, help: "A URL to use instead of https://slack.com, such as a proxy.")
  private var slackURL: WebAddress?

  @Option(
    "google-service-account-key",
    OptionFormat(allowed: "a key file", isSensitive: true, completion: .file()) { path in
      try GoogleServiceAccount(parsing: try SmallFile.read(path, limit: 64 << 10))
    }, help: "The key file of a service account for Google Drive.")
  private var serviceAccount: GoogleServiceAccount?

  @Option(
    "google-client-id", .string,
    help: "An OAuth client ID for Google Drive, instead of a service account key.")
  private var clientID: String?

  @Option(
    secret: "google-client-secret",
    help: "A file with the OAuth client secret. Alternatively, set GOOGLE_CLIENT_SECRET.")
  private var clientSecret: Secret?

  @Option(
    secret: "google-pre-issued-refresh-token",
    help: "A file with the refresh token. Alternatively, set GOOGLE_PRE_ISSUED_REFRESH_TOKEN.")
  private var refreshToken: Secret?

  @Option(
    "google-url", .origin,
    help: "A URL to use instead of https://www.googleapis.com, such as a proxy.")
  private var googleURL: WebAddress?

  /// A service without an account has no connector, and is fetched like any other website.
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

  private var google: GoogleCredentials? {
    if let serviceAccount { return .serviceAccount(serviceAccount) }
    guard let clientID, let clientSecret, let refreshToken else { return nil }
    return .refreshToken(refreshToken.reveal, clientID: clientID, clientSecret: clientSecret.reveal)
  }

  func validate() {
    guard clientID != nil || clientSecret != nil || refreshToken != nil else { return }
    if serviceAccount != nil {
      OptionContext.reject(
        "google-service-account-key", value: nil,
        allowed: "either this or a client with its refresh token, not both")
    } else if google == nil {
      OptionContext.reject(
        "google-client-id", value: clientID,
        allowed: "all three: GOOGLE_CLIENT_ID, GOOGLE_CLIENT_SECRET and "
          + "GOOGLE_PRE_ISSUED_REFRESH_TOKEN")
    }
  }
}

extension OptionFormat<WebAddress> {
  fileprivate static var origin: Self {
    Self(allowed: "https://host or http://host:port, without a path") { text in
      WebAddress(text).flatMap { $0.target == "/" ? $0 : nil }
    }
  }
}

extension WebAddress {
  fileprivate func appending(_ path: String) -> WebAddress {
    WebAddress(origin: origin, path: path)
  }
}
