import JSON

/// The parsed and validated annotations with which a Pod requests a lock or semaphore permit.
package struct PodAnnotations: Sendable, Hashable {
  /// What to do with a Pod when the lock is held or no permit is free.
  enum Policy: String, CaseIterable, Sendable {
    /// Refuse the Pod.
    case deny
    /// Admit the Pod. Its containers start once the sidecar acquires the lock or a permit.
    case wait
  }

  /// The annotation that is missing or invalid.
  enum ValidationError: Error, Hashable {
    case key, length, expiration, policy

    var outcome: AdmissionOutcome {
      switch self {
      case .key: .invalidKey
      case .length: .invalidLength
      case .expiration: .invalidExpiration
      case .policy: .invalidPolicy
      }
    }

    var message: String {
      switch self {
      case .key: "valid key is not set"
      case .length: "valid length is not set"
      case .expiration: "valid expiration is not set"
      case .policy: "policy must be \"deny\" or \"wait\""
      }
    }
  }

  static let maximumKeyBytes = 4096

  /// The annotation values that a hook accepts.
  package struct Rules: Sendable {
    /// In seconds.
    let expiration: ClosedRange<Int>
    /// The number of permits; `nil` if the hook has no `length` annotation.
    let length: ClosedRange<Int>?
  }

  let key: String
  /// The number of permits; 1 if the hook has no `length` annotation.
  let length: Int
  /// In seconds.
  let expiration: Int
  let policy: Policy

  /// - Throws: `ValidationError`, or `JSONError` if an annotation appears twice.
  init(reading annotations: JSONNode, of identity: HookIdentity, by rules: Rules) throws {
    guard let key = try annotations.field(identity.keyAnnotation)?.string, !key.isEmpty,
      // The key becomes a process argument.
      key.utf8.count <= Self.maximumKeyBytes, !key.utf8.contains(0)
    else { throw ValidationError.key }
    var length = 1
    if let range = rules.length {
      let text = try annotations.field(identity.lengthAnnotation)?.string
      guard let number = Self.number(text, in: range) else { throw ValidationError.length }
      length = number
    }
    let expiration = try annotations.field(identity.expirationAnnotation)?.string
    guard let seconds = Self.number(expiration, in: rules.expiration) else {
      throw ValidationError.expiration
    }
    let policy = try annotations.field(identity.policyAnnotation)
    guard let chosen = policy.map({ Policy(rawValue: $0.string ?? "") }) ?? .deny else {
      throw ValidationError.policy
    }
    self.key = key
    self.length = length
    self.expiration = seconds
    self.policy = chosen
  }

  /// Parses an integer in `range` that consists only of ASCII digits.
  private static func number(_ text: String?, in range: ClosedRange<Int>) -> Int? {
    guard let text, text.utf8.allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }),
      let number = Int(text), range.contains(number)
    else { return nil }
    return number
  }
}
