package import ServiceKit

/// The settings that the webhook passes to a sidecar, and their form as a container's `args`.
///
/// ```swift
/// let arguments = settings.containerArguments  // ["sidecar", "team-a/db", "5f3c…", …]
/// SidecarSettings(containerArguments: arguments) == settings
/// ```
package struct SidecarSettings: Sendable, Hashable {
  /// What the sidecar holds.
  package enum Terms: Sendable, Hashable {
    case lock(LockTerms)
    case permit(PermitTerms)
  }

  /// The first argument of every sidecar.
  package static let subcommand = "sidecar"
  /// The termination grace periods that a sidecar accepts, in seconds.
  package static let gracePeriodRange = 0...31_536_000
  package static let defaultGracePeriodSeconds = 10
  package static let defaultSharedDirectory = "/dev/shm"
  /// Where the Secret with the store's credentials is mounted in a sidecar.
  package static let secretDirectory = "/var/run/secrets/hippocampus"

  /// The words that set ``hasUnguardedContainers``.
  package static let unguardedContainersArguments = [
    SidecarFlag.unguardedContainers.rawValue, "true",
  ]

  /// Returns the words that add a container to ``helperContainers``.
  package static func arguments(forHelper name: String) -> [String] {
    [SidecarFlag.helperContainer.rawValue, name.escapingDollars]
  }

  package var key: NamespacedKey
  /// Proves ownership of the lock or permit that the webhook acquired. If none was free and the Pod
  /// was created anyway (`policy: wait`), it is a random value that owns nothing.
  package var token: Token
  package var terms: Terms
  /// The time from SIGTERM until the kubelet sends SIGKILL.
  package var gracePeriodSeconds = defaultGracePeriodSeconds
  /// Where the sidecar serves probes; `nil` uses the hook's default port.
  package var probeAddress: ListenAddress?
  /// The directory of the grant file. It survives container restarts and is deleted with the Pod.
  package var sharedDirectory = defaultSharedDirectory
  /// The shared directories of the sidecars that start before this one. Their locks and permits are
  /// this one's *prerequisites*.
  package var prerequisiteDirectories: [String] = []
  /// The installation that admitted the Pod, if other clusters can share the store.
  package var issuer: String?
  /// Whether the sidecar asks the store for a bar before the application starts, as that of a Job does.
  package var isWithdrawable = false
  /// The guarded containers that only serve the main one. The sidecar stops them when the Pod gives way.
  package var helperContainers: [String] = []
  /// Whether the Pod has containers that can run on after the guarded ones have ended.
  package var hasUnguardedContainers = false
  /// Whether only init containers are guarded, so that the sidecar holds the key only while they run.
  package var isInitOnly = false
  /// The arguments that say how to reach the store. They contain no secrets.
  package var storeArguments: [String] = []

  package init(key: NamespacedKey, token: Token, terms: Terms) {
    self.key = key
    self.token = token
    self.terms = terms
  }

  // MARK: - Writing

  /// The container's `args`, with `$` escaped so that the kubelet expands nothing.
  package var containerArguments: [String] {
    var list = [Self.subcommand, key.description, token.text]
    func add(_ flag: SidecarFlag, _ value: some CustomStringConvertible) {
      list.append(flag.rawValue)
      list.append(value.description)
    }
    switch terms {
    case .lock(let lock):
      add(.expiration, lock.expirationSeconds)
      if lock.toleranceSeconds != 0 { add(.tolerance, lock.toleranceSeconds) }
    case .permit(let permit):
      add(.length, permit.length)
      add(.lockTTL, permit.lockSeconds)
      add(.heartbeatInterval, permit.heartbeatIntervalSeconds)
      add(.staleThreshold, permit.staleThresholdSeconds)
    }
    add(.gracePeriod, gracePeriodSeconds)
    if let probeAddress { add(.probeAddress, probeAddress) }
    add(.sharedDirectory, sharedDirectory)
    for directory in prerequisiteDirectories { add(.prerequisiteDirectory, directory) }
    if let issuer { add(.issuer, issuer) }
    for name in helperContainers { add(.helperContainer, name) }
    if isInitOnly { add(.initOnly, true) }
    if isWithdrawable { add(.withdrawable, true) }
    if hasUnguardedContainers { list += Self.unguardedContainersArguments }
    return (list + storeArguments).map(\.escapingDollars)
  }

  /// Adds or removes one prerequisite in a sidecar's `args`, and leaves all other words as they are.
  ///
  /// - Parameter directory: The other sidecar's shared directory, which contains no `$`.
  package static func setPrerequisite(
    _ directory: String, isRequired: Bool, in arguments: inout [String]
  ) {
    let option = [SidecarFlag.prerequisiteDirectory.rawValue, directory]
    if let range = arguments.firstRange(of: option) {
      if !isRequired { arguments.removeSubrange(range) }
    } else if isRequired {
      arguments += option
    }
  }

  // MARK: - Reading

  /// Reads a container's `args` in one pass. They may come from anyone who can create a Pod.
  ///
  /// A missing option has its default, numbers are not checked against their ranges, and unknown
  /// words become ``storeArguments``.
  ///
  /// - Returns: `nil` if the arguments are not a sidecar's, if a value is missing or malformed, or
  ///   if the kubelet could expand a variable in the key.
  package init?(containerArguments arguments: [String]) {
    guard arguments.count >= 3, arguments[0] == Self.subcommand,
      let key = NamespacedKey(parsing: arguments[1].unescapingDollars),
      key.description.escapingDollars.utf8.elementsEqual(arguments[1].utf8)
    else { return nil }
    var lock = LockTerms()
    var permit = PermitTerms()
    var isPermit = false
    self.init(key: key, token: Token(arguments[2].unescapingDollars), terms: .lock(lock))
    var words = arguments.dropFirst(3).lazy.map(\.unescapingDollars).makeIterator()
    while let word = words.next() {
      guard let flag = SidecarFlag(rawValue: word) else {
        storeArguments.append(word)
        continue
      }
      guard let value = words.next() else { return nil }
      switch (flag, Int(value)) {
      case (.expiration, let seconds?): lock.expirationSeconds = seconds
      case (.tolerance, let seconds?): lock.toleranceSeconds = seconds
      case (.length, let length?):
        permit.length = length
        isPermit = true
      case (.lockTTL, let seconds?): permit.lockSeconds = seconds
      case (.heartbeatInterval, let seconds?): permit.heartbeatIntervalSeconds = seconds
      case (.staleThreshold, let seconds?): permit.staleThresholdSeconds = seconds
      case (.gracePeriod, let seconds?): gracePeriodSeconds = seconds
      case (.probeAddress, _):
        guard let address = ListenAddress(value) else { return nil }
        probeAddress = address
      case (.sharedDirectory, _): sharedDirectory = value
      case (.prerequisiteDirectory, _): prerequisiteDirectories.append(value)
      case (.helperContainer, _): helperContainers.append(value)
      case (.issuer, _): issuer = value
      case (.initOnly, _): isInitOnly = value == "true"
      case (.withdrawable, _): isWithdrawable = value == "true"
      case (.unguardedContainers, _): hasUnguardedContainers = value == "true"
      case (_, nil): return nil
      }
    }
    terms = isPermit ? .permit(permit) : .lock(lock)
  }
}
