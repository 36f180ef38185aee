import CLinux
import Glibc

/// Builds the arguments and environment of a headless Chromium that has its own profile and no
/// network access other than the configured one.
struct ChromiumCommand: Sendable {
  enum Network: Sendable, Hashable {
    /// Through the SSRF-filtering SOCKS proxy on this port of 127.0.0.1.
    case filtered(port: Int)
    /// Through a proxy, in the syntax of Chromium's `--proxy-server`.
    case proxy(String)
    case direct
  }

  /// A path, or a name that is looked up on the PATH.
  var executable: String
  var network: Network
  var isSandboxed: Bool

  /// The directories that a browser may write to. They are removed when it ends.
  struct Directories: Sendable {
    let profile: String
    let home: String
    let temporary: String

    init(in directory: String) {
      profile = "\(directory)/profile"
      home = "\(directory)/home"
      temporary = "\(directory)/t"
    }

    var all: [String] { [profile, home, temporary] }
  }

  /// - Parameter hasSharedMemory: Whether `/dev/shm` is large enough to use.
  func arguments(_ directories: Directories, hasSharedMemory: Bool) -> [String] {
    var arguments = Self.baseArguments + ["--user-data-dir=\(directories.profile)"]
    if !isSandboxed { arguments.append("--no-sandbox") }
    if !hasSharedMemory { arguments.append("--disable-dev-shm-usage") }
    switch network {
    case .filtered(let port):
      arguments += [
        "--proxy-server=socks5://127.0.0.1:\(port)",
        // Loopback addresses go through the proxy too.
        "--proxy-bypass-list=<-loopback>",
        // Only the proxy resolves names.
        "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1",
      ]
      arguments += Self.proxiedOnly
    case .proxy(let address):
      arguments += ["--proxy-server=\(address)", "--proxy-bypass-list=<-loopback>"]
      arguments += Self.proxiedOnly
    case .direct: break
    }
    return arguments + ["about:blank"]
  }

  /// Disables UDP, which would bypass the proxy.
  private static let proxiedOnly = [
    "--disable-quic",
    "--webrtc-ip-handling-policy=disable_non_proxied_udp",
    "--force-webrtc-ip-handling-policy=disable_non_proxied_udp",
  ]

  private static let blockedURL = "http://127.0.0.1:1"

  private static let baseArguments = [
    "--headless",
    // The browser picks a free port and prints it.
    "--remote-debugging-port=0",
    "--no-first-run",
    "--no-default-browser-check",
    "--disable-background-networking",
    "--disable-breakpad",
    "--disable-client-side-phishing-detection",
    "--disable-component-update",
    "--disable-default-apps",
    "--disable-domain-reliability",
    "--disable-extensions",
    "--disable-sync",
    "--disable-search-engine-choice-screen",
    "--disable-features=Translate,MediaRouter,OptimizationHints,DialMediaRouteProvider,"
      + "CertificateTransparencyComponentUpdater,NetworkTimeServiceQuerying,"
      // These preload hidden, privileged WebUI pages, which clients could attach to.
      + "PreloadTopChromeWebUI,WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup",
    // Send the remaining requests to Google to a port that Chromium refuses to connect to.
    "--gaia-url=\(blockedURL)",
    "--component-updater=url-source=\(blockedURL)/",
    "--metrics-recording-only",
    "--mute-audio",
    "--no-pings",
    "--no-service-autorun",
    "--password-store=basic",
    "--use-mock-keychain",
    // Do not throttle pages for being invisible.
    "--disable-backgrounding-occluded-windows",
    "--disable-renderer-backgrounding",
    "--disable-background-timer-throttling",
    "--log-level=3",
  ]

  /// Returns the browser's environment. Only an allowlist is inherited, because other variables may
  /// hold secrets.
  ///
  /// - Parameter inherited: The environment of this process.
  func environment(
    _ directories: Directories, _ tree: ProcessTree, inherited: [String: String]
  ) -> [String: String] {
    var environment = inherited.filter { name, _ in
      Self.inherited.contains(name) || name.hasPrefix("LC_") || name.hasPrefix("FONTCONFIG_")
    }
    environment["HOME"] = directories.home
    environment["TMPDIR"] = directories.temporary
    environment["XDG_CONFIG_HOME"] = "\(directories.home)/.config"
    environment["XDG_CACHE_HOME"] = "\(directories.home)/.cache"
    environment["XDG_DATA_HOME"] = "\(directories.home)/.local/share"
    environment["XDG_RUNTIME_DIR"] = directories.temporary
    // There is no D-Bus, and looking for one is slow and logs errors.
    environment["DBUS_SESSION_BUS_ADDRESS"] = "disabled:"
    environment["DBUS_SYSTEM_BUS_ADDRESS"] = "disabled:"
    environment[ProcessTree.variable] = tree.marker
    return environment
  }

  private static let inherited: Set<String> = ["PATH", "LANG", "LANGUAGE", "TZ", "LD_LIBRARY_PATH"]
}

/// Checks `/dev/shm`, which Chromium's processes use to share memory.
enum SharedMemory {
  /// Pages crash with less. Containers have 64 MiB by default.
  private static let minimumBytes: UInt64 = 512 << 20

  /// Whether `/dev/shm` is writable and large enough.
  static func isSufficient() -> Bool {
    access("/dev/shm", W_OK) == 0 && linux_available_bytes("/dev/shm") >= minimumBytes
  }
}
