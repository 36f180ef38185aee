package import Core
package import NIOCore

/// A DNS resolver with scripted results. Each is used once; the last one repeats.
package struct ScriptedResolver: NameResolver {
  private let answers: Observed<[String: [[IPAddress]]]>
  /// The names that were asked for.
  package let queriedNames = Observed<[String]>([])

  package init(_ answers: [String: [[String]]]) {
    self.answers = Observed(answers.mapValues { $0.map { $0.compactMap { IPAddress($0) } } })
  }

  package func addresses(
    of name: String, on eventLoop: any EventLoop
  ) -> EventLoopFuture<[IPAddress]> {
    queriedNames.update { $0.append(name) }
    let answer: [IPAddress]? = answers.update { answers in
      guard var list = answers[name], let next = list.first else { return nil }
      if list.count > 1 { list.removeFirst() }
      answers[name] = list
      return next
    }
    // Nil: never answered.
    return answer.map(eventLoop.makeSucceededFuture) ?? eventLoop.makePromise().futureResult
  }
}
