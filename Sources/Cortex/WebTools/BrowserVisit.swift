import Agent
package import ChromeDevTools
package import Core
package import NIOCore

/// The browser of one answer of an agent: begun when a tool first needs it, and gone with the answer.
package final class BrowserVisit: Sendable {
  private enum State: Sendable {
    case idle
    case requested
    case ready(Browser)
    case failed(String)
  }

  private let endpoint: BrowserEndpoint
  private let lookup: GuardedLookup
  private let group: any EventLoopGroup
  private let state = Observed(State.idle)

  /// - Parameter lookup: which addresses may be opened. The browser's server has to see to all that pages
  ///   load themselves.
  package init(
    _ endpoint: BrowserEndpoint, lookup: GuardedLookup, eventLoopGroup: any EventLoopGroup
  ) {
    self.endpoint = endpoint
    self.lookup = lookup
    group = eventLoopGroup
  }

  /// Keeps the browser until the task is cancelled; another one if it ends before and is needed again.
  package func run() async {
    while !Task.isCancelled {
      let isRequested = try? await state.first { state in
        if case .requested = state { true } else { nil }
      }
      guard isRequested == true else { return }
      do {
        let browser = try await Browser.connect(
          to: endpoint, configuration: CDPConfiguration(), on: group)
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
        .failure(ToolError("There is no browser at the moment: \(reason)."))
      case .idle, .requested: nil
      }
    }
    return try outcome.get()
  }

  /// Loads a page, if its address may be opened.
  ///
  /// - Returns: nil if it was not ready in time; what is there can be read.
  /// - Throws: ``ToolError`` with the reason.
  func open(_ address: WebAddress, in page: Page) async throws -> Navigation? {
    do {
      _ = try await lookup.reachable(
        address.host, before: .now() + .seconds(10), on: group.next()
      ).get()
    } catch let refusal as AddressGuard.Refusal {
      throw ToolError("\(address.host) may not be opened: \(refusal).")
    } catch {
      // The browser may know a way to it, such as a proxy.
    }
    do throws(CDPError) {
      return try await page.navigate(to: address.description)
    } catch  where error.kind == .timedOut {
      return nil
    } catch {
      throw ToolError(error)
    }
  }

  /// Loads a page of its own for an address and reads it.
  ///
  /// - Returns: nil if there is no page, or no browser just now: it has to be read in another way.
  /// - Throws: `CancellationError`.
  func text(at address: WebAddress) async throws -> PageText? {
    do {
      let page = try await browser().openPage()
      let text: Result<PageText?, any Error>
      do { text = .success(try await read(address, in: page)) } catch { text = .failure(error) }
      await page.close()
      return try text.get()
    } catch {
      try Task.checkCancellation()
      return nil
    }
  }

  private func read(_ address: WebAddress, in page: Page) async throws -> PageText? {
    let navigation = try await open(address, in: page)
    guard navigation?.download == nil else { return nil }
    var options = AccessibleText.Options()
    options.maximumBytes = 100_000
    let text = try await page.accessibleText(options)
    return PageText(
      text: text.text + (text.isCut ? "\n[… there is more on the page …]" : ""),
      status: navigation?.status)
  }
}

extension ToolError {
  /// Without its cause, which may say where the browser is.
  init(_ error: CDPError) { self.init("The browser says: \(error.message).") }
}

/// A page as a browser shows it.
struct PageText: Sendable {
  let text: String
  /// Of HTTP; nil: it was not ready in time, or there was none.
  let status: Int?
}
