package import ArgumentParser
import ServiceKit
import WebTools

/// Flags for the accounts that agents use. Every caller's agent sees what these accounts can see.
package struct AgentAccountOptions: ParsableArguments {
  @Option(
    help: "A file with a GitHub token. Alternatively, set GITHUB_TOKEN.",
    completion: .file())
  package var githubTokenFile: String?

  @Option(help: "The URL of a GitHub Enterprise server (default: https://github.com).")
  package var githubURL: String?

  @Option(
    help: "A file with a Slack bot token. Alternatively, set SLACK_BOT_TOKEN.",
    completion: .file())
  package var slackBotTokenFile: String?

  @Option(help: "A URL to use instead of https://slack.com, such as a proxy.")
  package var slackURL: String?

  @Option(help: "The key file of a service account for Google Drive.")
  package var googleServiceAccountKey: String?

  @Option(help: "An OAuth client ID for Google Drive, instead of a service account key.")
  package var googleClientID: String?

  @Option(
    help: "A file with the OAuth client secret. Alternatively, set GOOGLE_CLIENT_SECRET.",
    completion: .file())
  package var googleClientSecretFile: String?

  @Option(
    help: "A file with the refresh token. Alternatively, set GOOGLE_PRE_ISSUED_REFRESH_TOKEN.",
    completion: .file())
  package var googlePreIssuedRefreshTokenFile: String?

  @Option(help: "A URL to use instead of https://www.googleapis.com, such as a proxy.")
  package var googleURL: String?

  package init() {}

  func resolve(_ reader: inout OptionReader, _ accounts: inout AgentAccounts) {
    accounts.github = reader.secret("github-token", file: githubTokenFile)
    accounts.githubURL = address("github-url", githubURL, &reader)
    accounts.slack = reader.secret("slack-bot-token", file: slackBotTokenFile)
    accounts.slackURL = address("slack-url", slackURL, &reader)
    accounts.google = google(&reader)
    accounts.googleURL = address("google-url", googleURL, &reader)
  }

  private func address(
    _ name: String, _ flag: String?, _ reader: inout OptionReader
  ) -> WebAddress? {
    reader.value(name, flag: flag, allowed: "https://host or http://host:port, without a path") {
      WebAddress($0).flatMap { $0.target == "/" ? $0 : nil }
    }
  }

  private func google(_ reader: inout OptionReader) -> GoogleCredentials? {
    let keyPath = reader.string("google-service-account-key", flag: googleServiceAccountKey)
    let id = reader.string("google-client-id", flag: googleClientID)
    let secret = reader.secret("google-client-secret", file: googleClientSecretFile)
    let token = reader.secret(
      "google-pre-issued-refresh-token", file: googlePreIssuedRefreshTokenFile)
    if let keyPath {
      if id != nil || secret != nil || token != nil {
        reader.reject(
          "google-service-account-key", value: keyPath,
          allowed: "either this or a client with its refresh token, not both")
      }
      do {
        let key = try SmallFile.read(keyPath, limit: 64 << 10)
        return .serviceAccount(try GoogleServiceAccount(parsing: key))
      } catch {
        let reason = (error as? SmallFile.Failure)?.reason ?? "\(error)"
        reader.reject(
          "google-service-account-key", value: keyPath, allowed: "a key file (\(reason))")
        return nil
      }
    }
    switch (id, secret, token) {
    case (nil, nil, nil): return nil
    case (let id?, let secret?, let token?):
      return .refreshToken(token.reveal, clientID: id, clientSecret: secret.reveal)
    default:
      reader.reject(
        "google-client-id", value: id,
        allowed: "all three: GOOGLE_CLIENT_ID, GOOGLE_CLIENT_SECRET and "
          + "GOOGLE_PRE_ISSUED_REFRESH_TOKEN")
      return nil
    }
  }
}
