import Core
package import HTTPClient
import JSON
import LLMProtocols
package import Logging
package import NIOCore
package import ServiceKit

/// Verifies the JSON Web Tokens of all configured issuers. A token is checked only with the rules and the keys of
/// the issuer that it names.
package struct TokenIssuers: Sendable {
  /// Never empty.
  let verifiers: [TokenVerifier]

  init(_ verifiers: [TokenVerifier]) { self.verifiers = verifiers }

  /// Returns nil if the options name no issuer.
  ///
  /// - Throws: If the issuers file is invalid, or an issuer's keys are in a file that is invalid or have no location.
  package init?(
    _ options: UserOptions, proxies: ProxyRules?, eventLoopGroup: any EventLoopGroup, logger: Logger
  ) throws(FatalError) {
    var verifiers: [TokenVerifier] = []
    for entry in try Self.entries(options) {
      let issuer = entry.rules.issuer
      var logger = logger
      logger[metadataKey: "issuer"] = "\(issuer)"
      if let url = try? ServerURL(entry.keys ?? issuer), url.scheme == "http",
        !ListenAddress.tcp(host: url.host, port: 0).isLoopback
      {
        logger.warning(
          "The issuer's keys come without TLS, so anyone on the way can sign in as any user")
      }
      let source = try KeySetSource(
        issuer: issuer, location: entry.keys,
        download: KeySetSource.downloader(proxies: proxies, eventLoopGroup: eventLoopGroup))
      verifiers.append(
        TokenVerifier(rules: entry.rules, source: source, time: SystemTime(), logger: logger))
    }
    if verifiers.isEmpty { return nil }
    self.init(verifiers)
  }

  /// Why the latest keys of some issuers are not in use; nil if all are.
  package var failure: String? {
    let reasons = verifiers.compactMap { verifier in
      verifier.failure.map { "\(verifier.rules.issuer): \($0)" }
    }
    return reasons.isEmpty ? nil : reasons.joined(separator: "; ")
  }

  var namesTeams: Bool { verifiers.contains { $0.rules.teamClaim != nil } }

  /// What the names of the further issuers' users start with.
  var userPrefixes: [String] { verifiers.map(\.rules.userPrefix).filter { !$0.isEmpty } }

  /// - Throws: If an issuer may name a team that the keys file lacks.
  func checkTeams(in file: APIKeys) throws(FatalError) {
    for rules in verifiers.map(\.rules) {
      guard let team = rules.teams?.subtracting(file.teams.keys).min() else { continue }
      throw FatalError(
        "the issuers file lets \(rules.issuer) name the team \(team), which the keys file lacks: "
          + "add it with `cortex-api keys team`")
    }
  }

  func warnIfNobodyIsAdmitted(by file: APIKeys, logger: Logger) {
    if file.users.isEmpty, file.patterns.isEmpty, file.teams.isEmpty || !namesTeams {
      logger.warning(
        "The keys file admits no token; add users, or a pattern such as *@example.com, with `cortex-api keys user`"
      )
    }
  }

  /// Returns whom a token identifies. A token that was seen before costs one hash.
  ///
  /// - Throws: Status 401 if the token is invalid, or 503 if its key is unknown and the issuer cannot be asked.
  func verify(_ text: String) async throws(APIError) -> SignedInUser {
    let hash = SHA256Hash(of: text)
    for verifier in verifiers {
      if let user = verifier.recall(hash) { return user }
    }
    let token = try SignedToken(parsing: text)
    let named = token.claims.member("iss")
    guard let verifier = verifiers.first(where: { named?.isString($0.rules.issuer) == true }) else {
      let issuers = verifiers.map(\.rules.issuer).joined(separator: " or ")
      throw .unauthenticated("The token's issuer (iss) is not \(issuers).")
    }
    return try await verifier.verify(token, rememberingAs: hash)
  }

  private static func entries(_ options: UserOptions) throws(FatalError) -> [IssuersFile.Entry] {
    var further: [IssuersFile.Entry] = []
    if let path = options.issuersFile {
      do {
        further = try IssuersFile.read(
          SmallFile.read(path, limit: IssuersFile.maximumBytes), first: options.issuer)
      } catch {
        throw FatalError("the issuers file \(path) cannot be used: \(error)")
      }
    }
    guard let issuer = options.issuer, let audiences = options.audiences,
      let userClaim = options.userClaim
    else { return further }
    let rules = ClaimRules(
      issuer: issuer, audiences: audiences, userClaim: userClaim, teamClaim: options.teamClaim,
      foreignPrefixes: further.map(\.rules.userPrefix))
    return [IssuersFile.Entry(rules: rules, keys: options.issuerKeys)] + further
  }
}
