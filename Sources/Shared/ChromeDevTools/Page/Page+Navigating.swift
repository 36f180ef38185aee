import JSON
import NIOCore

/// How far a page has to be.
package enum PageReadiness: Sendable, Hashable {
  /// Its first bytes are there.
  case begun
  /// All of its text is there (`DOMContentLoaded`).
  case parsed
  /// Its pictures, style sheets and frames are there too (`load`).
  case loaded
}

/// What the page offered instead of something to show. It is not kept.
package struct Download: Sendable, Hashable {
  package let url: String
  package let suggestedName: String

  package init(url: String, suggestedName: String) {
    self.url = url
    self.suggestedName = suggestedName
  }
}

/// What came of a navigation.
package struct Navigation: Sendable, Hashable {
  /// Where it has led to, after redirects of servers and scripts.
  package let url: String
  /// Of HTTP; nil where there was none, as for `about:blank`.
  package let status: Int?
  package let mimeType: String?
  /// The addresses that servers have redirected from, the first one first.
  package let redirects: [String]
  /// Not nil: there is no new page, but this.
  package let download: Download?
}

extension Page {
  /// Opens an address; returns when the page is ready, a download has begun, or the server has said
  /// that there is nothing (status 204).
  ///
  /// Pages that replace themselves while they load are waited for. Error pages of servers are pages:
  /// see the status.
  ///
  /// - Throws: `navigationFailed` with the browser's word for it (`net::ERR_NAME_NOT_RESOLVED`);
  ///   `timedOut`, after which the page has stopped loading, and what it has can be used.
  @discardableResult
  package func navigate(
    to url: String, until readiness: PageReadiness = .loaded, timeout: Duration = .seconds(30)
  ) async throws(CDPError) -> Navigation {
    let deadline = NIODeadline.now() + TimeAmount(timeout)
    do throws(CDPError) {
      let (downloads, moves) = (monitor.activity.downloads.count, monitor.activity.moveCount)
      let reply = try await call("Page.navigate", ["url": .string(url)], timeout: timeout)
      let loader = reply["loaderId"]?.string
      let isDownload = reply["isDownload"]?.bool == true
      if isDownload {
        return try await navigation(withDownloadAfter: downloads, until: deadline, loader)
      }
      if let text = reply["errorText"]?.string, !text.isEmpty {
        return try navigation(to: url, failedWith: text, loader)
      }
      if let loader {
        try await wait(for: loader, readiness, until: deadline)
      } else {
        // The document is the same: only another part of it was asked for.
        _ = try? await monitor.first(
          until: min(deadline, .now() + Self.moveTime), on: client.eventLoop, "moving"
        ) { $0.moveCount > moves ? () : nil }
      }
      return currentNavigation
    } catch  where error.kind == .timedOut {
      // Done before another navigation can begin, which it would stop.
      _ = try? await call("Page.stopLoading", timeout: Self.stopTime)
      throw CDPError(.timedOut, "the page was not ready within \(timeout)")
    } catch  where error.kind == .cancelled {
      add(chore: "Page.stopLoading")
      throw error
    }
  }

  private static let stopTime = Duration.seconds(2)
  private static let moveTime = TimeAmount.seconds(1)

  /// Goes back to the page before this one.
  ///
  /// - Returns: nil if there is none.
  @discardableResult
  package func goBack(
    until readiness: PageReadiness = .loaded, timeout: Duration = .seconds(30)
  ) async throws(CDPError) -> Navigation? {
    let deadline = NIODeadline.now() + TimeAmount(timeout)
    let history = try await call("Page.getNavigationHistory", timeout: timeout)
    guard let index = history["currentIndex"]?.integer, index > 0,
      let entry = history["entries"]?.array?.dropFirst(index - 1).first?["id"]?.integer
    else { return nil }
    let moves = monitor.activity.moveCount
    _ = try await call(
      "Page.navigateToHistoryEntry", ["entryId": .number(String(entry))], timeout: timeout)
    try await monitor.first(until: deadline, on: client.eventLoop, "going back") { activity in
      activity.moveCount > moves && activity.isReady(readiness) ? () : nil
    }
    return currentNavigation
  }

  private func wait(
    for loader: String, _ readiness: PageReadiness, until deadline: NIODeadline
  ) async throws(CDPError) {
    try await monitor.first(until: deadline, on: client.eventLoop, "loading") { activity in
      activity.hasCommitted(loader) && activity.isReady(readiness) ? () : nil
    }
  }

  /// Of the document that is there now.
  private var currentNavigation: Navigation {
    let activity = monitor.activity
    let response = activity.responses[activity.document.loader]
    return Navigation(
      url: activity.document.url, status: response?.status, mimeType: response?.mimeType,
      redirects: response?.redirects ?? [], download: nil)
  }

  private func navigation(
    withDownloadAfter count: Int, until deadline: NIODeadline, _ loader: String?
  ) async throws(CDPError) -> Navigation {
    let download = try await monitor.first(
      until: deadline, on: client.eventLoop, "the beginning of a download"
    ) { activity in activity.downloads.count > count ? activity.downloads.last : nil }
    let response = loader.flatMap { monitor.activity.responses[$0] }
    return Navigation(
      url: download.url, status: response?.status, mimeType: response?.mimeType,
      redirects: response?.redirects ?? [], download: download)
  }

  /// There may be an answer all the same: one without anything to show.
  private func navigation(
    to url: String, failedWith text: String, _ loader: String?
  ) throws(CDPError) -> Navigation {
    guard let response = loader.flatMap({ monitor.activity.responses[$0] }),
      let status = response.status,
      text == "net::ERR_HTTP_RESPONSE_CODE_FAILURE" || status == 204 || status == 205
    else {
      throw CDPError(.navigationFailed(text), "cannot open \(url.withoutSecrets): \(text)")
    }
    return Navigation(
      url: response.url, status: status, mimeType: response.mimeType,
      redirects: response.redirects, download: nil)
  }
}

extension String {
  /// Of an address, what may be shown: without query and fragment, and no more than a line.
  fileprivate var withoutSecrets: String {
    String(prefix { $0 != "?" && $0 != "#" }.prefix(200))
  }
}
