import Core
package import HTTPClient
import LLMProtocols
package import Logging
package import NIOCore
package import ServiceKit

/// Verifies the JSON Web Tokens of one issuer (RFC 7519). The key decides on the algorithm (RFC 8725, section 3.1).
package struct TokenVerifier: Sendable {
  let keys: IssuerKeys
  private let rules: ClaimRules
  private let time: any TimeSource

  init(rules: ClaimRules, source: KeySetSource, time: any TimeSource, logger: Logger) {
    keys = IssuerKeys(source: source, time: time, logger: logger)
    self.rules = rules
    self.time = time
  }

  /// Returns nil if the options name no issuer.
  ///
  /// - Throws: If the keys are in a file that is invalid, or have no location.
  package init?(
    _ options: UserOptions, proxies: ProxyRules?, eventLoopGroup: any EventLoopGroup, logger: Logger
  ) throws(FatalError) {
    guard let issuer = options.issuer, let audience = options.audience else { return nil }
    if let url = try? ServerURL(options.issuerKeys ?? issuer), url.scheme == "http",
      !ListenAddress.tcp(host: url.host, port: 0).isLoopback
    {
      logger.warning(
        "The issuer's keys come without TLS, so anyone on the way can sign in as any user")
    }
    self.init(
      rules: ClaimRules(
        issuer: issuer, audience: audience, userClaim: options.userClaim,
        teamClaim: options.teamClaim),
      source: try KeySetSource(
        issuer: issuer, location: options.issuerKeys,
        download: KeySetSource.downloader(proxies: proxies, eventLoopGroup: eventLoopGroup)),
      time: SystemTime(), logger: logger)
  }

  /// Why the latest version of the issuer's keys is not in use; nil if it is.
  package var failure: String? { keys.failure }

  /// Returns whom a token identifies. A token that was seen before costs one hash.
  ///
  /// - Throws: Status 401 if the token is invalid, or 503 if its key is unknown and the issuer cannot be asked.
  func verify(_ text: String) async throws(APIError) -> SignedInUser {
    let hash = SHA256Hash(of: text)
    let now = Double(time.unixMilliseconds) / 1000
    let known = keys.current
    if let token = known?.recall(hash), now < token.expiry { return token.user }
    let token = try SignedToken(parsing: text)
    guard KeySet.supports(token.algorithm) else {
      throw .unauthenticated("The token must be signed with RSA, ECDSA or Ed25519 (alg).")
    }
    // First, so that a token that is meant for another service causes no download.
    let verified = try rules.check(token.claims, now: now)
    var signer = known?.hasSigned(token) == true ? known : nil
    if signer == nil, let set = await keys.reloaded(), set !== known, set.hasSigned(token) {
      signer = set
    }
    guard let signer else { throw refusal(of: token) }
    signer.remember(verified, as: hash, length: text.utf8.count)
    return verified.user
  }

  /// An issuer that has not replied may have a new key.
  private func refusal(of token: SignedToken) -> APIError {
    let isKeyUnknown = keys.current.map { !$0.isEmpty && !$0.hasKey(withID: token.keyID) } ?? true
    guard isKeyUnknown, keys.failure != nil || keys.current == nil else {
      return .unauthenticated("None of the issuer's keys has signed the token.")
    }
    return .unavailable("The token cannot be verified, because the issuer's keys are unavailable.")
  }
}
