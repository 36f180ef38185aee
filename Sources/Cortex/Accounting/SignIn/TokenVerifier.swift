import Core
import LLMProtocols
import Logging

/// Verifies the JSON Web Tokens of one issuer (RFC 7519). The key decides on the algorithm (RFC 8725, section 3.1).
struct TokenVerifier: Sendable {
  let keys: IssuerKeys
  let rules: ClaimRules
  private let time: any TimeSource

  init(rules: ClaimRules, source: KeySetSource, time: any TimeSource, logger: Logger) {
    keys = IssuerKeys(source: source, time: time, logger: logger)
    self.rules = rules
    self.time = time
  }

  /// Why the latest version of the issuer's keys is not in use; nil if it is.
  var failure: String? { keys.failure }

  private var now: Double { Double(time.unixMilliseconds) / 1000 }

  /// Returns the user of the token with this hash, if it was verified before and is still valid.
  func recall(_ hash: SHA256Hash) -> SignedInUser? {
    keys.current?.recall(hash).flatMap { now < $0.expiry ? $0.user : nil }
  }

  /// Returns whom a token that names this issuer identifies.
  ///
  /// - Throws: Status 401 if the token is invalid, or 503 if its key is unknown and the issuer cannot be asked.
  func verify(
    _ token: SignedToken, rememberingAs hash: SHA256Hash
  ) async throws(APIError) -> SignedInUser {
    let known = keys.current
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
    signer.remember(verified, as: hash, length: token.content.count + token.signature.count)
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
