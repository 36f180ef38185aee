import ChromeDevTools
import JSON
import NIOCore
import WebSocket

/// The settings of a new page.
struct PageOptions: Sendable {
  /// In pixels.
  var viewport: (width: Int, height: Int) = (1280, 800)
  /// The time limit for opening the page.
  var timeout = Duration.seconds(30)
}

/// A connection to a browser that opens pages. It does not reconnect, and its pages end with it.
final class Browser: Sendable {
  /// The client for commands to the browser target.
  let client: CDPClient
  private let backgroundCommands = BackgroundCommands()

  private init(_ client: CDPClient) { self.client = client }

  /// Connects to a browser. Commands complete only while ``run()`` is running.
  static func connect(
    to endpoint: BrowserEndpoint, configuration: CDPConfiguration = CDPConfiguration(),
    on group: any EventLoopGroup
  ) async throws(CDPError) -> Browser {
    let url = try await endpoint.webSocketURL(
      timeout: configuration.webSocket.connectTimeout, on: group)
    return Browser(
      try await CDPClient.connect(
        to: url, configuration: endpoint.authorized(configuration, for: url), on: group))
  }

  /// Runs the connection until it ends. Cancellation closes it, and the browser then disposes of the
  /// contexts that it created. Call this once.
  ///
  /// - Returns: Why the connection ended.
  @discardableResult
  func run() async -> CDPError {
    await withTaskGroup(of: Void.self, returning: CDPError.self) { group in
      group.addTask { await self.backgroundCommands.run(with: self.client) }
      defer { group.cancelAll() }
      return await client.run()
    }
  }

  /// Opens an empty page in its own browser context, so that its cookies and storage end with it.
  func openPage(_ options: PageOptions = PageOptions()) async throws(CDPError) -> Page {
    let deadline = NIODeadline.now() + TimeAmount(options.timeout)
    let context = try await callForField(
      "Target.createBrowserContext", ["disposeOnDetach": true], "browserContextId", deadline)
    let page: Page
    do throws(CDPError) {
      page = try await openPage(in: context, deadline)
    } catch {
      backgroundCommands.add(
        "Target.disposeBrowserContext", ["browserContextId": .string(context)], session: nil)
      throw error
    }
    // If a command fails, the page is deallocated, which closes it.
    for (method, params) in options.commands {
      _ = try await page.call(method, params, timeout: deadline.remaining)
    }
    return page
  }

  private func openPage(
    in context: String, _ deadline: NIODeadline
  ) async throws(CDPError) -> Page {
    let params: JSONValue = ["url": "about:blank", "browserContextId": .string(context)]
    let target = try await callForField("Target.createTarget", params, "targetId", deadline)
    do throws(CDPError) {
      let session = try await callForField(
        "Target.attachToTarget", ["targetId": .string(target), "flatten": true], "sessionId",
        deadline)
      return Page(
        target: target, session: session, context: context, client: client,
        backgroundCommands: backgroundCommands)
    } catch {
      backgroundCommands.add("Target.closeTarget", ["targetId": .string(target)], session: nil)
      throw error
    }
  }

  private func callForField(
    _ method: String, _ params: JSONValue, _ field: String, _ deadline: NIODeadline
  ) async throws(CDPError) -> String {
    let reply = try await client.call(method, params, timeout: deadline.remaining)
    guard let value = reply[field]?.string else {
      throw CDPError(.malformed, "\(method): the result has no \(field)")
    }
    return value
  }
}

extension PageOptions {
  /// The commands that apply these options to a new page.
  fileprivate var commands: [(String, JSONValue?)] {
    let metrics: JSONValue = [
      "width": .number(String(viewport.width)), "height": .number(String(viewport.height)),
      "deviceScaleFactor": 1, "mobile": false,
    ]
    return [
      ("Page.enable", nil), ("Network.enable", nil), ("Inspector.enable", nil),
      ("Page.setLifecycleEventsEnabled", ["enabled": true]),
      // Report downloads, but do not save them.
      ("Page.setDownloadBehavior", ["behavior": "deny"]),
      // Scroll bars would take up part of a screenshot's width.
      ("Emulation.setScrollbarsHidden", ["hidden": true]),
      // Some pages wait until they have focus.
      ("Emulation.setFocusEmulationEnabled", ["enabled": true]),
      ("Emulation.setDeviceMetricsOverride", metrics),
    ]
  }
}

extension NIODeadline {
  /// The time until the deadline, or zero if it has passed.
  fileprivate var remaining: Duration { max(.zero, Duration(self - .now())) }
}
