import Core
import Kubernetes

/// Answers any number of ``Lookup/warning(_:_:since:)`` from one list of a namespace's Events. It keeps one
/// message for each lookup, however long the list is.
struct WarningSearch {
  private struct Question {
    let lookup: Lookup
    let kind: Lookup.WarningKind
    /// The time of ``message``, or else the earliest one that counts. Text order is time order.
    var time: String
    var message: String?
  }

  /// By the UID of the object.
  private var questions: [String: [Question]] = [:]

  init(_ lookups: Set<Lookup>) {
    for lookup in lookups {
      guard case .warning(let object, let kind, let since) = lookup else { continue }
      let time = String(RFC3339Timestamp.text(unixMilliseconds: max(since, 0)).prefix(19))
      questions[object.uid, default: []].append(Question(lookup: lookup, kind: kind, time: time))
    }
  }

  /// The UID of the object, if all lookups are about the same one.
  var onlyUID: String? { questions.count == 1 ? questions.keys.first : nil }

  var answers: [Lookup: Lookup.Answer] {
    questions.values.joined().reduce(into: [:]) {
      $0[$1.lookup] = $1.message.map(Lookup.Answer.message) ?? .no
    }
  }

  /// Takes the next Event of the list. That is sorted by name, which ends in the time of creation.
  mutating func add(_ event: WarningEvent) {
    for (index, question) in (questions[event.objectUID] ?? []).enumerated() {
      let time = event.time ?? question.time
      guard question.kind.includes(event), time >= question.time else { continue }
      questions[event.objectUID]?[index].time = time
      questions[event.objectUID]?[index].message = event.message
    }
  }
}
