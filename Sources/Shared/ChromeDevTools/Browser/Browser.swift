import JSON
package import NIOCore
import WebSocket

/// What a new page is like.
package struct PageOptions: Sendable {
  /// Whether it has cookies and storage of its own, which end with it.
  package var isIsolated = true
  /// In pixels.
  package var viewport: (width: Int, height: Int)? = (1280, 800)
  package var userAgent: String?
  /// Added to its requests: not those of one page alone, but of all that it loads.
  package var headers: [String: String] = [:]
  /// For all that is needed to open it.
  package var timeout = Duration.seconds(30)

  package init() {}
}

/// A browser: opens pages. Its connection is not made again; with it all pages end.
package final class Browser: Sendable {
  /// For commands to the browser itself.
  package let client: CDPClient
  private let backgroundCommands = BackgroundCommands()

  private init(_ client: CDPClient) { self.client = client }

  /// Connects. Nothing happens before ``run()`` is called.
  package static func connect(
    to endpoint: BrowserEndpoint, configuration: CDPConfiguration = CDPConfiguration(),
    on group: any EventLoopGroup
  ) async throws(CDPError) -> Browser {
    let configuration = try endpoint.applied(to: configuration)
    let url = try await endpoint.webSocketURL(
      timeout: configuration.webSocket.connectTimeout, on: group)
    return Browser(
      try await CDPClient.connect(
        to: url, configuration: endpoint.authorized(configuration, for: url), on: group))
  }

  /// Works until the connection ends or the task is cancelled: that ends it. Call it once.
  ///
  /// - Returns: why it has ended.
  @discardableResult
  package func run() async -> CDPError {
    await withTaskGroup(of: CDPError?.self) { group in
      group.addTask { await self.client.run() }
      group.addTask {
        await self.backgroundCommands.run(with: self.client)
        return nil
      }
      defer { group.cancelAll() }
      for await end in group { if let end { return end } }
      return CDPError(.closed(code: nil), "the browser's connection has ended")
    }
  }

  /// Says goodbye to the browser; what this connection has made there ends with it.
  package func close() async { await client.close() }

  /// `Chrome/156.0.8078.79`.
  package func version() async throws(CDPError) -> String {
    try await client.call("Browser.getVersion")["product"]?.string ?? ""
  }

  /// Opens an empty page.
  package func openPage(_ options: PageOptions = PageOptions()) async throws(CDPError) -> Page {
    let deadline = NIODeadline.now() + TimeAmount(options.timeout)
    var context: String?
    if options.isIsolated {
      let params: JSONValue = ["disposeOnDetach": true]
      context = try await callForField(
        "Target.createBrowserContext", params, "browserContextId", deadline)
    }
    let page: Page
    do throws(CDPError) {
      page = try await openPage(in: context, deadline)
    } catch {
      if let context {
        backgroundCommands.add(
          "Target.disposeBrowserContext", ["browserContextId": .string(context)], session: nil)
      }
      throw error
    }
    // Forgotten, it closes: if something of this fails, say.
    for (method, params) in options.commands {
      _ = try await page.call(method, params, timeout: deadline.remaining)
    }
    return page
  }

  private func openPage(
    in context: String?, _ deadline: NIODeadline
  ) async throws(CDPError) -> Page {
    var params: JSONValue = ["url": "about:blank"]
    if let context { params["browserContextId"] = .string(context) }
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
  /// Which make a new page so.
  fileprivate var commands: [(String, JSONValue?)] {
    var commands: [(String, JSONValue?)] = [
      ("Page.enable", nil), ("Network.enable", nil), ("Inspector.enable", nil),
      ("Page.setLifecycleEventsEnabled", ["enabled": true]),
      // Files are told of, and not kept.
      ("Page.setDownloadBehavior", ["behavior": "deny"]),
      // Nobody could use them, and pictures are as wide as they should be.
      ("Emulation.setScrollbarsHidden", ["hidden": true]),
      // Pages that wait until they are looked at go on.
      ("Emulation.setFocusEmulationEnabled", ["enabled": true]),
    ]
    if let viewport {
      commands.append(
        (
          "Emulation.setDeviceMetricsOverride",
          [
            "width": .number(String(viewport.width)), "height": .number(String(viewport.height)),
            "deviceScaleFactor": 1, "mobile": false,
          ]
        ))
    }
    if let userAgent {
      commands.append(("Emulation.setUserAgentOverride", ["userAgent": .string(userAgent)]))
    }
    if !headers.isEmpty {
      var values = JSONObject()
      for (name, value) in headers { values[name] = .string(value) }
      commands.append(("Network.setExtraHTTPHeaders", ["headers": .object(values)]))
    }
    return commands
  }
}

extension NIODeadline {
  /// What is left of the time.
  fileprivate var remaining: Duration { max(.zero, Duration(self - .now())) }
}
