package import ArgumentParser
import Core
package import ServiceKit

/// The server's command-line options, except those for logging.
package struct ChromiumOptions: ParsableArguments {
  @Option(
    help: """
      The address to listen on. Unless it is a loopback address, --token-file or \
      --allow-anonymous is required (default: 127.0.0.1:59222).
      """)
  package var address: String?

  @Option(help: "Where /metrics, /healthz and /readyz are served (default: 127.0.0.1:8080).")
  package var monitorAddress: String?

  @Option(help: "The browser executable: a path, or a name on the PATH (default: chromium).")
  package var chromium: String?

  @Option(
    help:
      "The only directory that the server writes to (default: chrome-devtools-protocol-server in TMPDIR).",
    completion: .directory)
  package var dataDir: String?

  @Option(
    help: """
      A directory shared with clients, for uploads and downloads (default: none).
      """, completion: .directory)
  package var sharedDir: String?

  @Option(
    help: """
      How sessions are isolated: browser (a process and a profile each) or context (a context in \
      one shared browser) (default: browser).
      """, completion: .choices(of: SessionManager.Isolation.self))
  package var isolation: String?

  @Option(help: "The number of idle browsers to keep ready (default: 1).")
  package var prewarm: String?

  @Flag(
    name: .customLong("session-per-ip"), inversion: .prefixedNo,
    help: """
      Give all requests with the same client IP address and token the same session. Use it only \
      if no two clients share an address (default: no).
      """)
  package var sessionPerIP: Bool?

  @Option(
    help: """
      The maximum size of a command in MiB, from 1 to 96. A command needs about twice its size \
      in memory while it is checked (default: 96).
      """)
  package var maxCommandMib: String?

  @Option(
    help: """
      A file with one bearer token per line. Clients must present one of them. The file is \
      reloaded when it changes.
      """,
    completion: .file())
  package var tokenFile: String?

  @Flag(
    inversion: .prefixedNo,
    help: "Accept clients without a token even on a non-loopback address (default: no).")
  package var allowAnonymous: Bool?

  @Option(
    help: """
      A proxy for all browser traffic, such as http://proxy:3128. It replaces the SSRF filter, \
      so it requires --allow-private-networks.
      """)
  package var proxyServer: String?

  @Flag(
    inversion: .prefixedNo,
    help: "Let pages reach loopback, private and link-local addresses too (default: no).")
  package var allowPrivateNetworks: Bool?

  @Option(
    help: """
      Public networks to block as well, such as the cluster's Pod network: \
      2001:db8::/48,198.51.100.7 (default: none).
      """)
  package var blockNetworks: String?

  @Flag(
    inversion: .prefixedNo,
    help: """
      Run Chromium in its sandbox, which needs user namespaces and a user other than root \
      (default: yes).
      """)
  package var sandbox: Bool?

  @Flag(
    inversion: .prefixedNo,
    help: """
      Trust the Forwarded and X-Forwarded-* headers. Use it only behind a reverse proxy that \
      overwrites them (default: no).
      """)
  package var trustForwarded: Bool?

  @Option(help: "How long sessions may continue after SIGTERM (default: 25s).")
  package var terminationGracePeriod: String?

  @Option(
    help: "How long to admit sessions after SIGTERM, before the grace period starts (default: 1s).")
  package var lameduck: String?

  @OptionGroup(title: "Limits") package var limits: LimitOptions

  package init() {}

  /// Records every invalid option in `reader`. The result is valid only if there are none.
  package func resolve(_ reader: inout OptionReader) -> ChromiumConfiguration {
    var configuration = ChromiumConfiguration()
    configuration.address = reader.address(
      "address", flag: address, default: configuration.address)
    configuration.monitorAddress = reader.address(
      "monitor-address", flag: monitorAddress, default: configuration.monitorAddress)
    configuration.chromium = reader.string(
      "chromium", flag: chromium, default: configuration.chromium)
    configuration.dataDirectory = reader.string(
      "data-dir", flag: dataDir, default: Self.temporaryDirectory)
    configuration.sharedDirectory = reader.value(
      "shared-dir", flag: sharedDir, allowed: "an absolute path, without .. in it"
    ) { path in
      let parts = path.split(separator: "/")
      guard path.hasPrefix("/"), !parts.isEmpty, !parts.contains("..") else { return nil }
      return "/" + parts.joined(separator: "/")
    }
    configuration.isolation = reader.choice(
      "isolation", flag: isolation, default: configuration.isolation)
    configuration.prewarm = reader.integer(
      "prewarm", flag: prewarm, default: configuration.prewarm, in: 0...100)
    configuration.hasSessionPerIP = reader.bool(
      "session-per-ip", flag: sessionPerIP, default: false)
    // Chromium closes the connection at 100 MiB.
    configuration.maximumCommandMiB = reader.integer(
      "max-command-mib", flag: maxCommandMib, default: configuration.maximumCommandMiB, in: 1...96)
    configuration.tokenFile = reader.string("token-file", flag: tokenFile)
    configuration.isSandboxed = reader.bool("sandbox", flag: sandbox, default: true)
    configuration.trustsForwarded = reader.bool(
      "trust-forwarded", flag: trustForwarded, default: false)
    configuration.gracePeriod = reader.duration(
      "termination-grace-period", flag: terminationGracePeriod,
      default: configuration.gracePeriod, in: .zero...(.seconds(86_400)))
    configuration.lameDuck = reader.duration(
      "lameduck", flag: lameduck, default: configuration.lameDuck, in: .zero...(.seconds(300)))
    limits.resolve(&reader, &configuration)
    resolveNetworks(&reader, &configuration)
    let isAnonymous = reader.bool("allow-anonymous", flag: allowAnonymous, default: false)
    if configuration.tokenFile == nil, !isAnonymous, !configuration.address.isLoopback {
      reader.reject(
        "token-file", value: nil,
        allowed: "a file with tokens, since \(configuration.address) is not a loopback address; "
          + "or --allow-anonymous")
    }
    return configuration
  }

  private func resolveNetworks(
    _ reader: inout OptionReader, _ configuration: inout ChromiumConfiguration
  ) {
    configuration.allowsPrivateNetworks = reader.bool(
      "allow-private-networks", flag: allowPrivateNetworks, default: false)
    configuration.blockedNetworks = reader.list(
      "block-networks", flag: blockNetworks, default: [], of: "networks such as 2001:db8::/48"
    ) { AddressRange($0) }
    configuration.proxyServer = reader.value(
      "proxy-server", flag: proxyServer,
      allowed: "http://HOST:PORT, https://HOST:PORT or socks5://HOST:PORT"
    ) { text in
      let schemes = ["http://", "https://", "socks5://"]
      guard let scheme = schemes.first(where: { text.hasPrefix($0) }) else { return nil }
      let isPlain = text.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7f && $0 != UInt8(ascii: ";") }
      return isPlain && text.utf8.count > scheme.utf8.count ? text : nil
    }
    if configuration.proxyServer != nil, !configuration.allowsPrivateNetworks {
      reader.reject(
        "proxy-server", value: nil,
        allowed: "a proxy together with --allow-private-networks, because the SSRF filter cannot "
          + "check proxied connections")
    }
  }

  /// A fixed path, so that a restarted server finds what its predecessor left behind.
  private static var temporaryDirectory: String {
    let base = ProcessEnvironment.current["TMPDIR"].flatMap { $0.isEmpty ? nil : $0 } ?? "/tmp"
    return "\(base)/chrome-devtools-protocol-server"
  }
}
