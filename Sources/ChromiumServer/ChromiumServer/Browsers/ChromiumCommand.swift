import CLinux
import Glibc

/// How Chromium is started: headless, with a profile of its own, and with no way into any network
/// but the one that it is given.
struct ChromiumCommand: Sendable {
  enum Network: Sendable, Hashable {
    /// A SOCKS proxy on this port of 127.0.0.1, which decides what may be reached.
    case filtered(port: Int)
    /// A proxy, as `--proxy-server` of Chromium takes it.
    case proxy(String)
    case direct
  }

  /// A path, or a name that is looked up on the PATH.
  var executable: String
  var network: Network
  var isSandboxed: Bool

  /// Where the browser may write, all of it gone with the browser.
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

  /// - Parameter hasSharedMemory: whether `/dev/shm` is large enough for its pages.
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
        // The proxy finds the addresses of names; the browser itself finds none.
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

  /// UDP goes around proxies.
  private static let proxiedOnly = [
    "--disable-quic",
    "--webrtc-ip-handling-policy=disable_non_proxied_udp",
    "--force-webrtc-ip-handling-policy=disable_non_proxied_udp",
  ]

  private static let blockedURL = "http://127.0.0.1:1"

  private static let baseArguments = [
    "--headless",
    // One that is free: the browser says which.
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
      // Pages of the browser's own windows, which nobody sees: clients could use their privileges.
      + "PreloadTopChromeWebUI,WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup",
    // What it still asks its maker for goes to a port that it refuses to open itself.
    "--gaia-url=\(blockedURL)",
    "--component-updater=url-source=\(blockedURL)/",
    "--metrics-recording-only",
    "--mute-audio",
    "--no-pings",
    "--no-service-autorun",
    "--password-store=basic",
    "--use-mock-keychain",
    // Nobody looks at the pages, but they are used as if.
    "--disable-backgrounding-occluded-windows",
    "--disable-renderer-backgrounding",
    "--disable-background-timer-throttling",
    "--log-level=3",
  ]

  /// Nothing of this process's own environment but what programs need to find their way: secrets
  /// may be in the rest.
  ///
  /// - Parameter inherited: the environment of this process.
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
    // There is none, and looking for it takes time and words.
    environment["DBUS_SESSION_BUS_ADDRESS"] = "disabled:"
    environment["DBUS_SYSTEM_BUS_ADDRESS"] = "disabled:"
    environment[ProcessTree.variable] = tree.marker
    return environment
  }

  private static let inherited: Set<String> = ["PATH", "LANG", "LANGUAGE", "TZ", "LD_LIBRARY_PATH"]
}

/// What browsers use for pages that several of their processes see.
enum SharedMemory {
  /// Below this, pages crash: containers have 64 MiB unless told otherwise.
  private static let minimumBytes: UInt64 = 512 << 20

  /// Whether `/dev/shm` is there and large enough.
  static func isSufficient() -> Bool {
    access("/dev/shm", W_OK) == 0 && linux_available_bytes("/dev/shm") >= minimumBytes
  }
}
