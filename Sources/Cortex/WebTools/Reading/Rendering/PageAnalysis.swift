import Core

/// Looks over a page before it is written: what is it called, where is most of its text, which tables
/// have data in them.
struct PageAnalysis: PageVisitor {
  struct ElementState {
    let landmark: Landmark?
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
  private var byteCounts = (main: 0, articles: 0)
  /// Outside of what is beside a page's text.
  private var primaryBytes = 0
  private var depths = LandmarkDepths()
  private var tables = TableClassifier()

  let isDone = false

  init(_ page: [UInt8]) { self.page = page }

  var dataTables: Set<Int> { tables.dataTables }

  /// What is worth reading, if the author says so and most of the text is in it.
  var scope: PageScope {
    if byteCounts.main >= Self.minimumMainBytes, byteCounts.main * 2 > primaryBytes { return .main }
    if byteCounts.articles >= Self.minimumMainBytes, byteCounts.articles * 2 > primaryBytes {
      return .articles
    }
    return .everything
  }

  /// Of text, but for blanks.
  func bytes(in scope: PageScope) -> Int {
    switch scope {
    case .everything: all
    case .main: byteCounts.main
    case .articles: byteCounts.articles
    }
  }

  mutating func open(_ element: HTMLElement) -> ElementState? {
    switch element.tag {
    case .title:
      if title.isEmpty, let content = element.content {
        title = CharacterReference.decoding(page[content.prefix(Self.maximumTitleBytes)]).onOneLine
      }
    case .base: base = base ?? element[.href]
    case .script: hasScripts = true
    default: break
    }
    let landmark = Landmark(element)
    depths.open(landmark)
    return ElementState(landmark: landmark, isTable: tables.open(element))
  }

  mutating func close(_ tag: HTMLTag, _ state: ElementState) {
    depths.close(state.landmark)
    if state.isTable { tables.close() }
  }

  mutating func text(_ range: Range<Int>) {
    var count = 0
    for index in range where !page[index].isHTMLSpace { count += 1 }
    all += count
    tables.add(count)
    if depths.isIn(.main) { byteCounts.main += count }
    if depths.isIn(.articles) { byteCounts.articles += count }
    if !depths.isPeripheral { primaryBytes += count }
  }
}

/// Which parts of a page are read.
enum PageScope {
  case everything
  case main
  case articles
}

/// The parts of a page that one is in.
struct LandmarkDepths {
  private var main = 0
  private var articles = 0
  private var asides = 0
  private var boilerplate = 0

  mutating func open(_ landmark: Landmark?) { add(1, landmark) }
  mutating func close(_ landmark: Landmark?) { add(-1, landmark) }

  private mutating func add(_ change: Int, _ landmark: Landmark?) {
    switch landmark {
    case .main?: main += change
    case .article?: articles += change
    case .aside?: asides += change
    case .boilerplate?: boilerplate += change
    case nil: break
    }
  }

  func isIn(_ scope: PageScope) -> Bool {
    switch scope {
    case .everything: true
    case .main: main > 0 && boilerplate == 0
    case .articles: articles > 0 && boilerplate == 0
    }
  }

  /// In what belongs to no page's text, unless it is within that.
  var isPeripheral: Bool { boilerplate > 0 || asides > 0 && main == 0 && articles == 0 }
}
