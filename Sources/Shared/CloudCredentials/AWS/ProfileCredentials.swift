import Core
import ServiceKit

/// Credentials from a profile in the shared AWS files: access keys, or a web identity role.
struct ProfileCredentials: AWSCredentialSource {
  let environment: AWSEnvironment
  let sessionName: String
  let httpClient: CredentialHTTPClient

  var name: String { "profile" }

  func fetch() async throws(CredentialError) -> AWSCredentials? {
    let profile = try AWSProfile(environment)
    guard let settings = profile.settings else {
      // A missing profile is an error only if it was selected explicitly.
      guard environment["AWS_PROFILE"] != nil else { return nil }
      throw CredentialError("the shared AWS files have no profile named \(profile.name)")
    }
    switch (settings["aws_access_key_id"], settings["aws_secret_access_key"]) {
    case (let id?, let secret?):
      return AWSCredentials(
        accessKeyID: id, secretAccessKey: secret, sessionToken: settings["aws_session_token"])
    case (nil, nil): break
    default:
      throw CredentialError(
        "profile \(profile.name) has only one of aws_access_key_id and aws_secret_access_key")
    }
    if let role = settings["role_arn"], let file = settings["web_identity_token_file"] {
      return try await WebIdentityCredentials.fetch(
        role: role, tokenFile: file, session: settings["role_session_name"] ?? sessionName,
        environment: environment, httpClient: httpClient)
    }
    let others = ["role_arn", "sso_session", "sso_start_url", "credential_process"]
    if let unknown = others.first(where: { settings[$0] != nil }) {
      throw CredentialError(
        "profile \(profile.name) uses \(unknown), which is not supported: "
          + "use keys, or a role with web_identity_token_file")
    }
    return nil
  }
}

/// A parsed shared `config` or `credentials` file of AWS.
///
/// See https://docs.aws.amazon.com/sdkref/latest/guide/file-format.html.
struct AWSProfileFile {
  private(set) var profiles: [String: [String: String]] = [:]

  /// - Parameter isConfiguration: True for `config`, whose sections are named `[profile NAME]`.
  init(_ text: String, isConfiguration: Bool) {
    var profile: String?
    for line in text.split(whereSeparator: \.isNewline) {
      let trimmed = line.trimmingWhitespace()
      if trimmed.isEmpty || trimmed.hasPrefix("#") || trimmed.hasPrefix(";") { continue }
      if trimmed.hasPrefix("[") {
        profile = Self.name(of: trimmed, isConfiguration: isConfiguration)
        if let profile, profiles[profile] == nil { profiles[profile] = [:] }
        continue
      }
      // Indented lines are nested settings, none of which are used here.
      guard let profile, line.first?.isWhitespace == false,
        let separator = trimmed.firstIndex(of: "=")
      else { continue }
      let key = trimmed[..<separator].trimmingWhitespace().lowercased()
      let value = String(trimmed[trimmed.index(after: separator)...])
      profiles[profile]?[key] = Self.withoutComment(value).trimmingWhitespace()
    }
  }

  private static func name(of header: String, isConfiguration: Bool) -> String? {
    guard let end = header.firstIndex(of: "]") else { return nil }
    let name = header[header.index(after: header.startIndex)..<end].trimmingWhitespace()
    guard isConfiguration, name != "default" else { return name }
    let words = name.split(maxSplits: 1, whereSeparator: \.isWhitespace)
    guard words.count == 2, words[0] == "profile" else { return nil }
    return words[1].trimmingWhitespace()
  }

  /// Removes a trailing comment, which must be preceded by whitespace.
  private static func withoutComment(_ value: String) -> String {
    var previous: Character = "="
    for index in value.indices {
      if value[index] == "#" || value[index] == ";", previous.isWhitespace {
        return String(value[..<index])
      }
      previous = value[index]
    }
    return value
  }
}

/// The selected profile, merged from the `config` and `credentials` files.
package struct AWSProfile: Sendable {
  let name: String
  /// Nil if neither file has the profile.
  package let settings: [String: String]?

  /// Throws if a file exists but cannot be read.
  package init(_ environment: AWSEnvironment) throws(CredentialError) {
    name = environment.profile
    let home = environment["HOME"].map { "\($0)/.aws" }
    var merged: [String: String]?
    // Settings in `credentials` override those in `config`.
    for (path, isConfiguration) in [
      (environment["AWS_CONFIG_FILE"] ?? home.map { "\($0)/config" }, true),
      (environment["AWS_SHARED_CREDENTIALS_FILE"] ?? home.map { "\($0)/credentials" }, false),
    ] {
      guard let path else { continue }
      let text: String
      do throws(SmallFile.Failure) {
        text = try SmallFile.text(path)
      } catch {
        if error.isMissing { continue }
        throw CredentialError("cannot read \(path)", cause: error)
      }
      let file = AWSProfileFile(text, isConfiguration: isConfiguration)
      if let settings = file.profiles[name] {
        merged = (merged ?? [:]).merging(settings) { $1 }
      }
    }
    settings = merged
  }

}
