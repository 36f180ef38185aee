/// The addresses, credentials and timeouts of an ``EtcdClient``.
package struct EtcdConfiguration: Sendable {
  /// The members of one cluster. There must be at least one.
  package var addresses: [EtcdAddress]
  package var credentials: EtcdCredentials?
  /// The TLS files. If nil, `https://` addresses use the system's trust roots and others use plain
  /// TCP.
  package var tls: EtcdTLS?
  /// How long to wait for one member before the request is also sent to the next. A late response
  /// still counts. A login gets at least three seconds.
  package var attemptTimeout = Duration.milliseconds(500)
  /// The pause after every member has failed, such as during an election.
  package var retryInterval = Duration.milliseconds(50)
  /// How often a failed member's health is probed.
  package var probeInterval = Duration.milliseconds(500)
  /// The initial and maximum backoff between connection attempts, before jitter.
  package var reconnectDelays: ClosedRange<Duration> = .milliseconds(50) ... .seconds(1)
  /// How long a connection with outstanding calls may be idle before it is pinged.
  package var keepaliveInterval = Duration.seconds(10)
  /// How long to wait for the ping's acknowledgement before closing the connection.
  var keepaliveTimeout = Duration.seconds(5)
  /// Resolves a member's name, at first and while the member is failing.
  var lookup = RefreshingResolver.dns
  /// The size limit of a request or response. A larger message fails its call.
  package var maximumMessageBytes = 8 << 20
  /// Called after every attempt that was not cancelled. It must not block.
  package var observer: (@Sendable (EtcdAttempt) -> Void)?
  /// The index of the member to try first. If nil, a random one is chosen to spread the load.
  package var preferredMember: Int?

  /// Creates a configuration with the default timeouts. `addresses` must not be empty.
  package init(
    addresses: [EtcdAddress], credentials: EtcdCredentials? = nil, tls: EtcdTLS? = nil
  ) {
    self.addresses = addresses
    self.credentials = credentials
    self.tls = tls
  }

  func tls(for address: EtcdAddress) -> EtcdTLS? { tls ?? (address.usesTLS ? EtcdTLS() : nil) }
}

/// The outcome of one attempt of a call on one member, for metrics.
package struct EtcdAttempt: Sendable {
  package let member: EtcdAddress
  package let duration: Duration
  /// Whether the member timed out or was unavailable. A rejected request does not count.
  package let isFailure: Bool
}

/// The TLS settings of an ``EtcdClient``.
///
/// The files are read again when calls fail, so rotated certificates are picked up.
package struct EtcdTLS: Sendable, Hashable {
  /// The path of the PEM trust roots, or nil for the system's.
  package var authorityFile: String?
  /// The path of the PEM client certificate chain, leaf first. Requires `keyFile`.
  package var certificateFile: String?
  /// The path of the PEM client private key.
  package var keyFile: String?

  package init(
    authorityFile: String? = nil, certificateFile: String? = nil, keyFile: String? = nil
  ) {
    self.authorityFile = authorityFile
    self.certificateFile = certificateFile
    self.keyFile = keyFile
  }
}

/// An etcd user and password. Descriptions and reflection redact them.
package struct EtcdCredentials: Sendable, Hashable {
  package let username: String
  package let password: String

  package init(username: String, password: String) {
    self.username = username
    self.password = password
  }
}

extension EtcdCredentials: CustomStringConvertible, CustomDebugStringConvertible,
  CustomReflectable
{
  package var description: String { "(redacted)" }
  package var debugDescription: String { description }
  package var customMirror: Mirror { Mirror(self, children: [:]) }
}
