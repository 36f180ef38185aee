/// Learns of what is shown of a page, in its order.
protocol PageVisitor {
  /// What it wants to know again when an element ends.
  associatedtype ElementState

  /// - Returns: nil to leave out what is in the element; it is not closed then.
  mutating func open(_ element: HTMLElement) -> ElementState?
  mutating func close(_ tag: HTMLTag, _ state: ElementState)
  /// With its character references.
  mutating func text(_ range: Range<Int>)
  /// Wants no more.
  var isDone: Bool { get }
}

/// Goes through a page without making a tree of it, and tells what begins and ends, also where tags
/// for it are missing. The rules are those of browsers (https://html.spec.whatwg.org/#tree-construction)
/// as far as a reader notices, each in constant time.
struct PageWalker<Visitor: PageVisitor> {
  /// Deeper elements do not begin: there is only their text.
  private static var maximumDepth: Int { 2000 }

  private var tokenizer: HTMLTokenizer
  private(set) var visitor: Visitor
  private var open = OpenElements<Visitor.ElementState>()
  /// How many elements are open that are shown; in one more nothing is.
  private var hiddenDepth: Int?
  private var tooDeep = 0

  /// - Returns: the visitor, when it has seen everything.
  static func run(_ page: [UInt8], isXML: Bool, _ visitor: Visitor) -> Visitor {
    var walk = PageWalker(tokenizer: HTMLTokenizer(page, isXML: isXML), visitor: visitor)
    while !walk.visitor.isDone, let token = walk.tokenizer.next() {
      switch token {
      case .text(let range): if walk.hiddenDepth == nil { walk.visitor.text(range) }
      case .start(let element): walk.start(element)
      case .end(let tag): walk.end(tag)
      }
    }
    walk.close(to: 0)
    return walk.visitor
  }

  private init(tokenizer: HTMLTokenizer, visitor: Visitor) {
    self.tokenizer = tokenizer
    self.visitor = visitor
  }

  private mutating func start(_ element: HTMLElement) {
    let tag = element.tag
    if tag == .html || tag == .head || tag == .body { return }
    // One link does not begin in another.
    if tag == .a, open.has(.a) { end(.a) }
    if let depth = open.depthEnded(byStartOf: tag) { close(to: depth) }
    let isEmpty = tag.isVoid || tag.isRaw || tokenizer.isXML && element.isSelfClosing
    // In a hidden element only its own end counts, and those of others that are called like it.
    if hiddenDepth != nil {
      if !isEmpty { push(tag, nil) }
      return
    }
    let isHidden = element.isHidden
    if isEmpty {
      guard !isHidden, let state = visitor.open(element) else { return }
      return visitor.close(tag, state)
    }
    // A form ends elsewhere than where it should in so many pages that browsers do not care either.
    if tag == .other || tag == .form, !isHidden {
      if tag == .form, let state = visitor.open(element) { visitor.close(tag, state) }
      return
    }
    guard open.count < Self.maximumDepth else { return push(tag, nil) }
    let state = isHidden ? nil : visitor.open(element)
    if state == nil || tag.hidesContent { hiddenDepth = open.count }
    push(tag, state)
  }

  private mutating func push(_ tag: HTMLTag, _ state: Visitor.ElementState?) {
    if open.count < Self.maximumDepth { open.push(tag, state) } else { tooDeep += 1 }
  }

  private mutating func end(_ tag: HTMLTag) {
    if tooDeep > 0 {
      if !tag.isVoid, tag != .other, tag != .form { tooDeep -= 1 }
      return
    }
    switch tag {
    case _ where tag == .br || tag == .p && !open.has(.p):
      // Browsers take these for `<br>` and an empty paragraph.
      if hiddenDepth == nil { start(HTMLElement(.br, at: 0, of: [])) }
    default:
      switch open.ended(byEndOf: tag) {
      case .depth(let depth)?: close(to: depth)
      case .itself(let index)?:
        if hiddenDepth == nil, let state = open.end(at: index) { visitor.close(tag, state) }
      case nil: break
      }
    }
  }

  private mutating func close(to depth: Int) {
    while open.count > depth, let (tag, state) = open.pop() {
      if let hiddenDepth, open.count <= hiddenDepth { self.hiddenDepth = nil }
      if let state { visitor.close(tag, state) }
    }
  }
}
