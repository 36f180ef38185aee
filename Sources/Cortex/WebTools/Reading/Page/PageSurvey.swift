import Core

/// Looks over a page before it is written: what is it called, where is most of its text, which tables
/// have data in them.
struct PageSurvey: PageVisitor {
  struct Mark {
    let part: PagePart?
    let isTable: Bool
  }

  private static let maximumTitleBytes = 1000
  /// Less may be a notice only, such as that scripts are needed.
  private static let minimumMainBytes = 200

  private let page: [UInt8]
  private(set) var title = ""
  private(set) var base: String?
  /// It might show more than there is in it.
  private(set) var hasScripts = false
  /// Bytes of text but for blanks: all, and those in ``PageScope/main`` and ``PageScope/articles``.
  private var all = 0
  private var amounts = (main: 0, articles: 0)
  /// Outside of what is beside a page's text.
  private var own = 0
  private var depths = PageDepths()
  private var tables = TableSurvey()

  let isDone = false

  init(_ page: [UInt8]) { self.page = page }

  var dataTables: Set<Int> { tables.dataTables }

  /// What is worth reading, if the author says so and most of the text is in it.
  var scope: PageScope {
    if amounts.main >= Self.minimumMainBytes, amounts.main * 2 > own { return .main }
    if amounts.articles >= Self.minimumMainBytes, amounts.articles * 2 > own { return .articles }
    return .everything
  }

  /// Of text, but for blanks.
  func bytes(in scope: PageScope) -> Int {
    switch scope {
    case .everything: all
    case .main: amounts.main
    case .articles: amounts.articles
    }
  }

  mutating func open(_ element: HTMLElement) -> Mark? {
    switch element.tag {
    case .title:
      if title.isEmpty, let content = element.content {
        title = CharacterReference.decoding(page[content.prefix(Self.maximumTitleBytes)]).onOneLine
      }
    case .base: base = base ?? element[.href]
    case .script: hasScripts = true
    default: break
    }
    let part = PagePart(element)
    depths.open(part)
    return Mark(part: part, isTable: tables.open(element))
  }

  mutating func close(_ tag: HTMLTag, _ mark: Mark) {
    depths.close(mark.part)
    if mark.isTable { tables.close() }
  }

  mutating func text(_ range: Range<Int>) {
    var count = 0
    for index in range where !page[index].isHTMLSpace { count += 1 }
    all += count
    tables.add(count)
    if depths.isIn(.main) { amounts.main += count }
    if depths.isIn(.articles) { amounts.articles += count }
    if !depths.isBeside { own += count }
  }
}

/// Which parts of a page are read.
enum PageScope {
  case everything
  case main
  case articles
}

/// The parts of a page that one is in.
struct PageDepths {
  private var main = 0
  private var articles = 0
  private var asides = 0
  private var surroundings = 0

  mutating func open(_ part: PagePart?) { add(1, part) }
  mutating func close(_ part: PagePart?) { add(-1, part) }

  private mutating func add(_ change: Int, _ part: PagePart?) {
    switch part {
    case .main?: main += change
    case .article?: articles += change
    case .aside?: asides += change
    case .surroundings?: surroundings += change
    case nil: break
    }
  }

  func isIn(_ scope: PageScope) -> Bool {
    switch scope {
    case .everything: true
    case .main: main > 0 && surroundings == 0
    case .articles: articles > 0 && surroundings == 0
    }
  }

  /// In what belongs to no page's text, unless it is within that.
  var isBeside: Bool { surroundings > 0 || asides > 0 && main == 0 && articles == 0 }
}
