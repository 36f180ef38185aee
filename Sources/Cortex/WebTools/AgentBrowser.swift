import Agent
import ChromeDevTools
package import Core
package import NIOCore

/// The connection to a remote browser that the agent's web tools share during one response. It
/// connects on first use and disconnects when ``run()`` ends.
package final class AgentBrowser: Sendable {
  private enum State: Sendable {
    case idle
    case requested
    case ready(Browser)
    case failed(String)
  }

  private let endpoint: BrowserEndpoint
  private let lookup: GuardedResolver
  private let group: any EventLoopGroup
  private let state = Observed(State.idle)

  /// `lookup` checks the URLs that tools open. The browser server must guard the requests that
  /// pages make themselves.
  package init(
    _ endpoint: BrowserEndpoint, lookup: GuardedResolver, eventLoopGroup: any EventLoopGroup
  ) {
    self.endpoint = endpoint
    self.lookup = lookup
    group = eventLoopGroup
  }

  /// Connects on demand, and again after a disconnect, until the task is cancelled.
  package func run() async {
    while !Task.isCancelled {
      let isRequested = try? await state.first { state in
        if case .requested = state { true } else { nil }
      }
      guard isRequested == true else { return }
      do {
        let browser = try await Browser.connect(to: endpoint, on: group)
        state.update { $0 = .ready(browser) }
        await browser.run()
        state.update { $0 = .idle }
      } catch {
        state.update { $0 = .failed(error.message) }
      }
    }
  }

  func browser() async throws -> Browser {
    state.update { state in
      switch state {
      case .idle, .failed: state = .requested
      case .requested, .ready: break
      }
    }
    let outcome: Result<Browser, ToolError> = try await state.first { state in
      switch state {
      case .ready(let browser): .success(browser)
      case .failed(let reason):
        .failure(ToolError("The browser is unavailable: \(reason)."))
      case .idle, .requested: nil
      }
    }
    return try outcome.get()
  }

  /// Navigates to a URL if the SSRF guard allows it.
  ///
  /// - Returns: Nil on timeout. The content loaded so far can still be read.
  /// - Throws: `ToolError` if the URL is blocked or navigation fails.
  func open(_ address: WebAddress, in page: Page) async throws -> Navigation? {
    do {
      _ = try await lookup.resolve(
        address.host, deadline: .now() + .seconds(10), on: group.next()
      ).get()
    } catch let blocked as AddressGuard.BlockedAddressError {
      throw ToolError("\(address.host) may not be opened: \(blocked).")
    } catch {
      // The lookup failed here, but the browser may reach the host through a proxy.
    }
    do throws(CDPError) {
      return try await page.navigate(to: address.description)
    } catch  where error.kind == .timedOut {
      return nil
    } catch {
      throw ToolError(error)
    }
  }

  /// Loads a URL in a new page and returns its text.
  ///
  /// - Parameter fragment: The URL's fragment, which may name an element.
  /// - Returns: Nil for a download, a failed load or an unavailable browser.
  /// - Throws: `CancellationError`.
  func text(at address: WebAddress, fragment: String?) async throws -> PageText? {
    do {
      let page = try await browser().openPage()
      let text: Result<PageText?, any Error>
      do {
        text = .success(try await read(address, fragment: fragment, in: page))
      } catch {
        text = .failure(error)
      }
      await page.close()
      return try text.get()
    } catch {
      try Task.checkCancellation()
      return nil
    }
  }

  private func read(
    _ address: WebAddress, fragment: String?, in page: Page
  ) async throws -> PageText? {
    let navigation = try await open(address, in: page)
    guard navigation?.isDownload != true else { return nil }
    let options = AccessibleText.Options(maximumBytes: ReadablePage.Options().maximumBytes)
    let marker = SectionMarker()
    // A page that is just redirecting cannot be marked, but it can still be read.
    if let fragment { try? await marker.insert(at: fragment, in: page) }
    let content = try await page.accessibleText(options)
    var text = content.text
    let section = fragment == nil ? nil : marker.remove(from: &text)
    if content.isTruncated { text += "\n[… there is more on the page …]" }
    return PageText(text: text, status: navigation?.status, section: section)
  }
}

extension ToolError {
  /// Omits the underlying cause, which may reveal the browser's address.
  init(_ error: CDPError) { self.init("Browser error: \(error.message).") }
}
