/// What a client that shares its browser with others may see of it: its own contexts, and the pages
/// in them. Learned from what the browser says on the client's connection.
///
/// Used on the event loop of that connection.
final class ContextView {
  /// The context that stands in for the browser's default one.
  let main: String
  private var contexts: Set<String>
  /// Targets of this client's contexts.
  private var own: Set<String> = []
  /// Targets and sessions of others, which the browser has told this client of.
  private var foreign: Set<String> = []
  private var foreignSessions: Set<String> = []

  /// Commands whose results have to be looked at.
  enum Question: Hashable {
    case contexts
    case newContext
    case targets
    case newTarget
    case window
    case browserSession
  }

  init(main: String) {
    self.main = main
    contexts = [main]
  }

  // MARK: Contexts

  func owns(context: String) -> Bool { contexts.contains(context) }
  func add(context: String) { contexts.insert(context) }

  // MARK: Targets

  func owns(target: String) -> Bool { own.contains(target) }
  func isForeign(target: String) -> Bool { foreign.contains(target) }
  func isForeign(session: String) -> Bool { foreignSessions.contains(session) }

  /// Notes whose a target is.
  ///
  /// - Returns: whether it is this client's.
  func note(target: String, context: String?) -> Bool {
    let isOwn = context.map(owns(context:)) ?? false
    if isOwn {
      own.insert(target)
    } else if !own.contains(target) {
      foreign.insert(target)
    }
    return own.contains(target)
  }

  func noteForeign(session: String) { foreignSessions.insert(session) }
  func add(target: String) { own.insert(target) }

  func remove(target: String) {
    own.remove(target)
    foreign.remove(target)
  }

  func remove(session: String) { foreignSessions.remove(session) }

  // MARK: Sessions of the browser itself

  private var browserSessions: Set<String> = []

  func isBrowsers(session: String) -> Bool { browserSessions.contains(session) }
  func add(browserSession: String) { browserSessions.insert(browserSession) }

  // MARK: Windows

  /// Of this client's pages.
  private var windows: Set<Int> = []

  func owns(window: Int) -> Bool { windows.contains(window) }
  func add(window: Int) { windows.insert(window) }

  // MARK: Numbers

  /// The numbers of this server's own commands, and of clients' commands whose results it looks at,
  /// are none that clients may use: no other reply can be taken for the one that is waited for.
  static let ownIDs: ClosedRange<Int> = -2_147_000_000 ... -1_000_000_001

  /// The most that wait for an answer.
  private static let maximumQuestions = 4096

  private var questions: [Int: (question: Question, client: Int)] = [:]

  func newID() -> Int {
    while true {
      let id = Int.random(in: Self.ownIDs)
      if questions[id] == nil { return id }
    }
  }

  /// - Parameter client: the number that the client has given to its command.
  /// - Returns: the number for the command on its way; nil if too many wait.
  func ask(_ question: Question, client: Int) -> Int? {
    guard questions.count < Self.maximumQuestions else { return nil }
    let id = newID()
    questions[id] = (question, client)
    return id
  }

  /// What was asked with a number, once.
  func answered(_ id: Int) -> (question: Question, client: Int)? {
    questions.removeValue(forKey: id)
  }

  /// A client that holds on to more than this is cut off.
  var isTooLarge: Bool {
    own.count + foreign.count + foreignSessions.count + contexts.count
      + windows.count + browserSessions.count > 100_000
  }
}
