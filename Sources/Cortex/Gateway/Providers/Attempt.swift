import HTTPClient
import LLMProtocols

extension Providers {
  /// What came of asking all candidates, or those up to the first that answered for good.
  struct Attempt {
    /// What the last one that was asked has said or done; decides whether all are asked once more.
    enum Last {
      case answer(HTTPUpstreamResponse)
      case error(HTTPUpstreamError)
    }

    private(set) var last: Last?
    /// The most useful to the client so far.
    private var best: Answer?

    /// - Parameter isFinal: whether no other is asked after it: then what others have said before
    ///   means nothing.
    mutating func note(_ answer: Answer, isFinal: Bool) {
      last = .answer(answer.response)
      if let best, !isFinal, best.use > answer.use {
        answer.response.close()
      } else {
        best?.response.close()
        best = answer
      }
    }

    mutating func note(_ error: HTTPUpstreamError) { last = .error(error) }

    /// What the client gets.
    func result() throws -> Answer {
      if case .error(let error) = last, best == nil || error.kind == .cancelled {
        close()
        throw error
      }
      guard let best else { throw APIError.internal() }
      return best
    }

    /// Nobody wants it.
    func close() { best?.response.close() }
  }
}

extension Providers.Answer {
  /// How much a refusal tells a client about what to do next: to wait, to come back, nothing.
  fileprivate var use: Int {
    switch response.status {
    case 429: 2
    case 503, 529: 1
    default: 0
    }
  }
}
