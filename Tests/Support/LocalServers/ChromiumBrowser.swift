import Glibc

/// A real Chromium without a window, with a profile of its own and its DevTools port on 127.0.0.1.
package final class ChromiumBrowser: Sendable {
  package let port: Int
  /// Where a client of the DevTools protocol connects to: `ws://127.0.0.1:<port>/devtools/browser/…`.
  package let webSocketAddress: String
  /// Its profile.
  package let directory: String
  package let process: LocalProcess

  private init(port: Int, webSocketAddress: String, directory: String, process: LocalProcess) {
    self.port = port
    self.webSocketAddress = webSocketAddress
    self.directory = directory
    self.process = process
  }

  /// `CHROMIUM` in the environment, else `chromium`.
  package static var executable: String {
    getenv("CHROMIUM").map { String(cString: $0) } ?? "chromium"
  }

  /// Starts a browser; returns once its port is open.
  ///
  /// - Parameter arguments: more of them.
  package static func start(
    arguments: [String] = [], name: String = "chromium", in processes: LocalProcesses
  ) async throws -> ChromiumBrowser {
    let directory = try processes.newDirectory(name)
    var options = [
      "--headless", "--remote-debugging-port=0", "--user-data-dir=\(directory)",
      "--no-first-run", "--disable-gpu", "--disable-background-networking",
      "--disable-component-update", "--disable-sync", "--disable-extensions",
      // Chromium would otherwise spend CPU on loading pages for its own user interface.
      "--disable-features=PreloadTopChromeWebUI,WebUIOmniboxPopup,WebUIOmniboxAimPopup,"
        + "WebUIOmniboxFullPopup",
      // Neither tests nor the browser itself need anybody on the internet.
      "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE localhost , EXCLUDE 127.0.0.1",
      // Shared memory is small in containers.
      "--disable-dev-shm-usage",
    ]
    // Chromium's sandbox does not work for root, who runs tests in containers.
    if geteuid() == 0 { options.append("--no-sandbox") }
    let process = try await processes.start(
      LocalProcess.Command(
        name: name, executable: executable, arguments: options + arguments,
        installHint: "install Debian's package chromium, or set CHROMIUM to a path"))
    let line = try await withDeadline(.seconds(90), "\(name) opens its DevTools port") {
      try await process.line(containing: "DevTools listening on ")
    }
    guard let start = line.firstRange(of: "ws://") else {
      throw LocalServersError(.system, "\(name) has no DevTools address in: \(line)")
    }
    let address = String(line[start.lowerBound...].prefix { !$0.isWhitespace })
    guard let port = Int(address.dropFirst("ws://127.0.0.1:".count).prefix { $0.isNumber }) else {
      throw LocalServersError(.system, "\(name) has no port in \(address)")
    }
    return ChromiumBrowser(
      port: port, webSocketAddress: address, directory: directory, process: process)
  }

  /// Kills the browser (SIGKILL); returns when it is gone.
  package func kill() async throws { try await process.kill() }
}
