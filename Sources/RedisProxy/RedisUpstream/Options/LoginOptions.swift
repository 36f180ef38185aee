import Redis
import ServiceKit

/// The user name and password options for the servers or for the sentinels.
protocol LoginOptions {
  var username: String? { get }
  var usernameFromFile: Secret? { get }
  var password: Secret? { get }
}

extension LoginOptions {
  var credentials: RedisCredentials? {
    password.map {
      RedisCredentials(username: username ?? usernameFromFile?.reveal, password: $0.reveal)
    }
  }

  /// - Parameter prefix: The first word of the options' names.
  func validateLogin(_ prefix: String) {
    if username != nil, usernameFromFile != nil {
      OptionContext.reject(
        "\(prefix)-username", value: username,
        allowed: "either this or --\(prefix)-username-file, not both")
    }
    if let name = username ?? usernameFromFile?.reveal, password == nil {
      OptionContext.reject(
        "\(prefix)-username", value: name,
        allowed: "a user name together with --\(prefix)-password-file")
    }
  }
}
