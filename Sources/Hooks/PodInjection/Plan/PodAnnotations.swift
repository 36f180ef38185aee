import Core
package import JSON
package import PodContract

/// The parsed and validated annotations with which a Pod requests a lock or semaphore permit.
package struct PodAnnotations: Sendable, Hashable {
  /// What to do with a Pod when the lock is held or no permit is free.
  package enum Policy: String, CaseIterable, Sendable {
    /// Refuse the Pod.
    case deny
    /// Admit the Pod. Its containers start once the sidecar acquires the lock or a permit.
    case wait
  }

  /// Whether a Pod reports Ready while it waits.
  package enum Standby: String, Sendable {
    case unready
    /// The Pod is Ready while it waits, and has the `holder` label while it does not.
    case ready
  }

  /// The annotation values that a hook accepts.
  package struct Rules: Sendable {
    /// In seconds.
    let expiration: ClosedRange<Int>
    /// In seconds; `nil` if the annotation is required.
    let defaultExpiration: Int?
    /// The number of permits; `nil` if the hook has no `length` annotation.
    package let length: ClosedRange<Int>?
    /// The number of permits that one Kubernetes Lease can store; `nil` with any other store.
    let maximumLeaseLength: Int?
    /// The numbers of permits that an administrator has set. They replace the annotation.
    package var limits = KeyLimits()

    /// The greatest number of permits that a Pod can ask for, or 1 for a lock.
    package var maximumLength: Int { maximumLeaseLength ?? length?.upperBound ?? 1 }

    /// Creates rules. `expiration` is in seconds, and both lengths are numbers of permits.
    package init(
      expiration: ClosedRange<Int>, defaultExpiration: Int? = nil, length: ClosedRange<Int>? = nil,
      maximumLeaseLength: Int? = nil
    ) {
      self.defaultExpiration = defaultExpiration
      self.expiration = expiration
      self.length = length
      self.maximumLeaseLength = maximumLeaseLength
    }
  }

  /// The lock or semaphore. It is in the Pod's namespace, unless an administrator has shared it.
  package let key: NamespacedKey
  /// The annotation `key` with the Pod's name in place of `$(POD_NAME)`; `nil` if it has no such variable.
  package let expandedKey: String?
  /// The number of permits; 1 if the hook has no `length` annotation.
  package let length: Int
  /// Whether an administrator has set ``length``.
  package let isLengthFixed: Bool
  /// The annotation `length`, if it differs from an administrator's.
  package let ignoredLength: String?
  /// In seconds.
  package let expiration: Int
  /// A lock's outage tolerance in seconds; `nil` leaves the webhook's.
  package let tolerance: Int?
  package private(set) var policy: Policy
  /// Whether the Pod needs its key only to start: see ``InitOnlyGuard``. Only ``applied(to:)`` can tell.
  package private(set) var isInitOnly = false
  /// Whether the annotation says `deny`. By default, a Pod may still wait to replace another.
  let forbidsWaiting: Bool
  package let standby: Standby
  /// The containers that may run without the lock or permit.
  var unguardedContainers: Set<String>
  /// What images run, by container name. An entry replaces the registry look-up.
  let imageCommands: [String: ImageCommand]

  /// Parses and validates the annotations of the hook `identity`.
  ///
  /// - Parameters:
  ///   - annotations: The Pod's `metadata.annotations`.
  ///   - namespace: The Pod's namespace.
  ///   - member: The Pod's name, if it belongs to a StatefulSet.
  ///   - defaultPolicy: Applies unless the annotations imply a policy.
  /// - Throws: `PodRefusal`, or `JSONError` if an annotation appears twice.
  package init(
    reading annotations: JSONNode, in namespace: String, of identity: HookIdentity, by rules: Rules,
    member: String? = nil, defaultPolicy: Policy = .deny
  ) throws {
    // A required annotation is most often missing because it is misspelled.
    var typos: String {
      let names = identity.unknown(amongAnnotations: annotations.members.map(\.key)).prefix(3)
      let list = names.map { $0.truncated(toBytes: 100) }.joined(separator: ", ")
      return list.isEmpty ? "" : "; check the spelling of \(list)"
    }
    guard let key = try annotations.field(identity.keyAnnotation)?.string,
      NamespacedKey.isValid(key: key)
    else {
      throw PodRefusal(
        .invalidKey,
        "valid key is not set: set the annotation \(identity.keyAnnotation) to a name of 1 to "
          + "\(NamespacedKey.maximumKeyBytes) bytes\(typos)")
    }
    expandedKey = try Self.expand(KeyTemplate(key), for: member)
    self.key = rules.limits.resolve(expandedKey ?? key, in: namespace)
    let limit = rules.limits.lengths[self.key]
    let requested = try annotations.field(identity.lengthAnnotation)?.string
    isLengthFixed = limit != nil
    ignoredLength = limit.flatMap { requested == String($0) ? nil : requested }
    var length = limit ?? 1
    if let range = rules.length, limit == nil {
      guard let number = Self.number(requested, in: range) else {
        throw PodRefusal(
          .invalidLength,
          "valid length is not set: set the annotation \(identity.lengthAnnotation) to a number "
            + "of permits from \(range.lowerBound) to \(range.upperBound)"
            + (requested.map(Self.mention) ?? typos))
      }
      if let maximum = rules.maximumLeaseLength, number > maximum {
        throw PodRefusal(
          .invalidLength,
          "length \(number) is more than the \(maximum) permits "
            + "that a Lease can store: lower it, or run the hook with Redis")
      }
      length = number
    }
    let expiration =
      try annotations.field(identity.expirationAnnotation).map(\.string)
      ?? rules.defaultExpiration.map { String($0) }
    guard let seconds = Self.number(expiration, in: rules.expiration) else {
      throw PodRefusal(
        .invalidExpiration,
        "valid expiration is not set: set the annotation \(identity.expirationAnnotation) to a "
          + "number of seconds from \(rules.expiration.lowerBound) to "
          + "\(rules.expiration.upperBound)\(expiration.map(Self.mention) ?? typos)")
    }
    self.length = length
    self.expiration = seconds

    // A value that is not a string is treated as empty.
    func text(_ name: String) throws -> String? {
      try annotations.field(name).map { $0.string ?? "" }
    }
    guard let standby = Standby(rawValue: try text(identity.standbyAnnotation) ?? "unready") else {
      throw PodRefusal(.invalidStandby, "standby must be \"ready\" or \"unready\"")
    }
    self.standby = standby
    tolerance = try text(identity.toleranceAnnotation).map(Self.tolerance)
    if let timeout = try text(identity.startTimeoutAnnotation),
      Self.number(timeout, in: StartTimeout.range) == nil
    {
      throw PodRefusal(
        .invalidAnnotation,
        "start-timeout must be a number of seconds from 0 to \(StartTimeout.range.upperBound)"
          + Self.mention(of: timeout))
    }
    let stated = try Self.policy(text(identity.policyAnnotation), standby: standby)
    policy = stated ?? defaultPolicy
    forbidsWaiting = stated == .deny
    unguardedContainers = Self.names(in: try text(identity.unguardedContainersAnnotation))
    imageCommands = try text(identity.imageCommandsAnnotation).map(Self.imageCommands) ?? [:]
  }

  private static func expand(_ template: KeyTemplate, for member: String?) throws -> String? {
    let variable = KeyTemplate.variable
    if template.hasUnknownVariable {
      throw PodRefusal(
        .invalidKey, "the only variable that a key can contain is \(variable), in a StatefulSet")
    }
    guard template.isPerPod else { return nil }
    guard let member else {
      throw PodRefusal(
        .invalidKey,
        "only a StatefulSet's key can contain \(variable), because no other Pod passes its name on "
          + "to its replacement")
    }
    let key = template.key(ofPod: member)
    guard NamespacedKey.isValid(key: key) else {
      throw PodRefusal(
        .invalidKey,
        "with the Pod's name, the key has more than \(NamespacedKey.maximumKeyBytes) bytes")
    }
    return key
  }

  /// Returns the annotations with what follows from the Pod's containers.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package func applied(to pod: PodManifest) throws(JSONError) -> Self {
    var result = self
    result.isInitOnly = try InitOnlyGuard.applies(to: pod, besides: unguardedContainers)
    if result.isInitOnly, !forbidsWaiting { result.policy = .wait }
    return result
  }

  /// Parses a list of containers.
  static func names(in text: String?) -> Set<String> {
    Set((text ?? "").split { $0 == "," || $0.isWhitespace }.map(String.init))
  }

  private static func tolerance(_ text: String) throws -> Int {
    guard let seconds = number(text, in: LockTerms.toleranceRange) else {
      throw PodRefusal(
        .invalidAnnotation,
        "outage-tolerance must be a number of seconds from 0 to "
          + "\(LockTerms.toleranceRange.upperBound)\(mention(of: text))")
    }
    return seconds
  }

  private static func policy(_ text: String?, standby: Standby) throws -> Policy? {
    guard let text else { return standby == .ready ? .wait : nil }
    guard let policy = Policy(rawValue: text) else {
      throw PodRefusal(.invalidPolicy, "policy must be \"deny\" or \"wait\"")
    }
    guard policy == .wait || standby == .unready else {
      throw PodRefusal(.invalidStandby, "standby: ready needs policy: wait; remove policy: deny")
    }
    return policy
  }

  private static func imageCommands(_ text: String) throws -> [String: ImageCommand] {
    guard let commands = ImageCommands.parse(text, allowsImage: false) else {
      throw PodRefusal(
        .invalidAnnotation,
        #"image-commands must be JSON such as {"app": {"entrypoint": ["/app"], "cmd": ["serve"]}}"#
          + #"; the only other field is "stopSignal""#)
    }
    return commands
  }

  /// The end of a sentence that refuses a value, such as `, not "30s"`.
  private static func mention(of text: String) -> String {
    ", not \(text.truncated(toBytes: 40).debugDescription)"
  }

  /// Parses an integer in `range` that consists only of ASCII digits.
  private static func number(_ text: String?, in range: ClosedRange<Int>) -> Int? {
    guard let text, text.utf8.allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }),
      let number = Int(text), range.contains(number)
    else { return nil }
    return number
  }
}
