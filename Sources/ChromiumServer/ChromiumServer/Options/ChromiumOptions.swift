import ArgumentParser
import Core
package import Logging
import ServiceKit

/// The server's options, except those for logging.
package struct ChromiumOptions: ParsableArguments, Sendable {
  @Option(
    "address", .address,
    help: """
      The address to listen on. Unless it is a loopback address, --token-file or \
      --allow-anonymous is required.
      """)
  var address = ListenAddress.tcp(host: "127.0.0.1", port: 59222)

  @Option("monitor-address", .address, help: "The address for /metrics, /healthz and /readyz.")
  var monitorAddress = ListenAddress.tcp(host: "127.0.0.1", port: 8080)

  @Option("chromium", .file, help: "The browser executable: a path, or a name on the PATH.")
  var chromium = "chromium"

  @Option(
    "data-dir", .directory,
    help: """
      The only directory that the server writes to (default: chrome-devtools-protocol-server in \
      TMPDIR).
      """)
  private var chosenDataDirectory: String?

  @Option(
    "shared-dir", .absolutePath,
    help: "A directory shared with clients, for uploads and downloads (default: none).")
  var sharedDirectory: String?

  @Option("prewarm", .integer(in: 0...100), help: "The number of idle browsers to keep ready.")
  var prewarm = 1

  // Chromium closes the connection at 100 MiB.
  @Option(
    "max-command-bytes", .bytes(in: (1 << 20)...(96 << 20)),
    help: """
      The maximum size of a command, from 1MiB to 96MiB. A command needs about twice its size \
      in memory while it is checked.
      """)
  var maximumCommandBytes = 96 << 20

  @Option(
    "token-file", .file,
    help: """
      A file with one bearer token per line. Clients must present one of them. The file is \
      reloaded when it changes.
      """)
  var tokenFile: String?

  @Flag("allow-anonymous", help: "Accept clients without a token even on a non-loopback address.")
  private var allowsAnonymous = false

  @Option(
    "proxy-server", .proxyURL,
    help: """
      A proxy for all browser traffic, such as http://proxy:3128. It replaces the SSRF filter, \
      so it requires --allow-private-networks.
      """)
  var proxyServer: String?

  @Flag(
    "allow-private-networks",
    help: "Let pages reach loopback, private and link-local addresses too.")
  var allowsPrivateNetworks = false

  @Option(
    "block-networks", .list(of: "networks such as 2001:db8::/48") { AddressRange($0) },
    help: """
      Public networks to block as well, such as the cluster's Pod network: \
      2001:db8::/48,198.51.100.7.
      """)
  var blockedNetworks: [AddressRange] = []

  @Option(
    "allow-proxy-networks", .list(of: "networks such as 10.0.8.0/24") { AddressRange($0) },
    help: """
      Private networks in which a browser context's own proxy may be: 10.0.8.0/24,10.0.9.7. \
      Clients can then reach every port of these addresses.
      """)
  var allowedProxyNetworks: [AddressRange] = []

  @Flag(
    "sandbox",
    help: "Run Chromium in its sandbox, which needs user namespaces and a user other than root.")
  var isSandboxed = true

  @Flag(
    "trust-forwarded",
    help: """
      Trust the Forwarded and X-Forwarded-* headers. Use it only behind a reverse proxy that \
      overwrites them.
      """)
  var trustsForwarded = false

  @Option(
    "lameduck", .duration(in: .zero...(.seconds(300))),
    help: "How long to admit sessions after SIGTERM, before the grace period starts.")
  var lameDuck = Duration.seconds(1)

  @Option(
    "termination-grace-period", .duration(in: .zero...(.seconds(86_400))),
    help: "How long sessions may continue after SIGTERM.")
  var gracePeriod = Duration.seconds(25)

  @OptionGroup(title: "Limits") var limits: SessionLimits

  package init() {}

  /// The default is a fixed path, so that a restarted server finds what its predecessor left.
  var dataDirectory: String {
    let base = ProcessEnvironment.current["TMPDIR"].flatMap { $0.isEmpty ? nil : $0 } ?? "/tmp"
    return chosenDataDirectory ?? "\(base)/chrome-devtools-protocol-server"
  }

  private var isOpenToOtherMachines: Bool { tokenFile == nil && !address.isLoopback }

  package func validate() {
    if proxyServer != nil, !allowsPrivateNetworks {
      OptionContext.reject(
        "proxy-server", value: nil,
        allowed: "a proxy together with --allow-private-networks, because the SSRF filter cannot "
          + "check proxied connections")
    }
    if isOpenToOtherMachines, !allowsAnonymous {
      OptionContext.reject(
        "token-file", value: nil,
        allowed: "a file with tokens, since \(address) is not a loopback address; "
          + "or --allow-anonymous")
    }
  }

  /// Logs a warning for each insecure setting.
  package func logWarnings(to logger: Logger) {
    if isOpenToOtherMachines {
      logger.warning(
        "Authentication is off: any client that can connect gets a browser",
        metadata: ["address": "\(address)"])
    }
    if !isSandboxed {
      logger.warning("The sandbox is off: a compromised page has all privileges of this server")
    }
  }
}

extension OptionFormat<String> {
  fileprivate static var absolutePath: Self {
    Self(allowed: "an absolute path, without .. in it", completion: .directory) { path in
      let parts = path.split(separator: "/")
      guard path.hasPrefix("/"), !parts.isEmpty, !parts.contains("..") else { return nil }
      return "/" + parts.joined(separator: "/")
    }
  }

  fileprivate static var proxyURL: Self {
    .string(allowed: "http://HOST:PORT, https://HOST:PORT or socks5://HOST:PORT") { text in
      let schemes = ["http://", "https://", "socks5://"]
      guard let scheme = schemes.first(where: { text.hasPrefix($0) }) else { return false }
      let isPlain = text.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7f && $0 != UInt8(ascii: ";") }
      return isPlain && text.utf8.count > scheme.utf8.count
    }
  }
}
