import Core

/// The first of two passes that convert HTML to text. It finds the title, the main content and the
/// tables that hold data rather than layout.
struct PageAnalysis: PageVisitor {
  struct ElementState {
    let landmark: Landmark?
    let isTable: Bool
  }

  private static let maximumTitleBytes = 1000
  /// Less text may be only a notice, such as "enable JavaScript".
  private static let minimumMainBytes = 200

  private let page: [UInt8]
  private(set) var title = ""
  private(set) var base: String?
  /// Whether scripts could add content.
  private(set) var hasScripts = false
  /// The bytes of text on the whole page. All counts exclude whitespace.
  private var totalBytes = 0
  private var byteCounts = (main: 0, articles: 0)
  /// The bytes of text outside boilerplate and sidebars.
  private var primaryBytes = 0
  private var depths = LandmarkDepths()
  private var tables = TableClassifier()

  let isDone = false

  init(_ page: [UInt8]) { self.page = page }

  var dataTables: Set<Int> { tables.dataTables }

  /// The region to extract: the main region or the articles if they hold most of the text.
  var scope: PageScope {
    if byteCounts.main >= Self.minimumMainBytes, byteCounts.main * 2 > primaryBytes { return .main }
    if byteCounts.articles >= Self.minimumMainBytes, byteCounts.articles * 2 > primaryBytes {
      return .articles
    }
    return .everything
  }

  /// Returns the bytes of text in a scope.
  func bytes(in scope: PageScope) -> Int {
    switch scope {
    case .everything: totalBytes
    case .main: byteCounts.main
    case .articles: byteCounts.articles
    }
  }

  mutating func open(_ element: HTMLElement) -> ElementState? {
    switch element.tag {
    case .title:
      if title.isEmpty, let content = element.content {
        title =
          CharacterReference.decoding(page[content.prefix(Self.maximumTitleBytes)])
          .collapsingWhitespace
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

  func pass(_ element: HTMLElement) {}

  mutating func text(_ range: Range<Int>) {
    var count = 0
    for index in range where !page[index].isHTMLSpace { count += 1 }
    totalBytes += count
    tables.add(count)
    if depths.isIn(.main) { byteCounts.main += count }
    if depths.isIn(.articles) { byteCounts.articles += count }
    if !depths.isPeripheral { primaryBytes += count }
  }
}

/// The region of a page to extract.
enum PageScope {
  case everything
  case main
  case articles
}

/// Counts the landmarks that enclose the current position.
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

  /// Whether the position is in boilerplate, or in a sidebar outside the main content.
  var isPeripheral: Bool { boilerplate > 0 || asides > 0 && main == 0 && articles == 0 }
}
