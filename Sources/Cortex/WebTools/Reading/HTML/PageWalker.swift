/// Receives the visible content of a page in document order.
protocol PageVisitor {
  /// State that `open` returns and `close` receives.
  associatedtype ElementState

  /// Return nil to skip the element's content. `close` is then not called.
  mutating func open(_ element: HTMLElement) -> ElementState?
  mutating func close(_ tag: HTMLTag, _ state: ElementState)
  /// Called after every start tag, including those that are hidden or have no formatting.
  mutating func pass(_ element: HTMLElement)
  /// Receives text whose character references are not yet decoded.
  mutating func text(_ range: Range<Int>)
  /// True stops the walk early.
  var isDone: Bool { get }
}

/// Reports a page's elements to a visitor without building a tree.
///
/// It applies the HTML tree construction rules that affect the text, such as implied end tags, each
/// in constant time (https://html.spec.whatwg.org/#tree-construction).
struct PageWalker<Visitor: PageVisitor> {
  /// Deeper elements are not reported, only their text.
  private static var maximumDepth: Int { 2000 }

  private var tokenizer: HTMLTokenizer
  private(set) var visitor: Visitor
  private var open = OpenElements<Visitor.ElementState>()
  /// The stack index of the outermost element whose content is hidden.
  private var hiddenDepth: Int?
  private var excessDepth = 0

  /// Walks the page and returns the visitor's final state.
  static func run(_ page: [UInt8], isXML: Bool, _ visitor: Visitor) -> Visitor {
    var walker = PageWalker(tokenizer: HTMLTokenizer(page, isXML: isXML), visitor: visitor)
    while !walker.visitor.isDone, let token = walker.tokenizer.next() {
      switch token {
      case .text(let range): if walker.hiddenDepth == nil { walker.visitor.text(range) }
      case .start(let element):
        walker.start(element)
        walker.visitor.pass(element)
      case .end(let tag): walker.end(tag)
      }
    }
    walker.close(to: 0)
    return walker.visitor
  }

  private init(tokenizer: HTMLTokenizer, visitor: Visitor) {
    self.tokenizer = tokenizer
    self.visitor = visitor
  }

  private mutating func start(_ element: HTMLElement) {
    let tag = element.tag
    if tag == .html || tag == .head || tag == .body { return }
    // Links cannot nest.
    if tag == .a, open.has(.a) { end(.a) }
    if let depth = open.depthEnded(byStartOf: tag) { close(to: depth) }
    let isEmpty = tag.isVoid || tag.isRaw || tokenizer.isXML && element.isSelfClosing
    // Track elements inside hidden content only to find where it ends.
    if hiddenDepth != nil {
      if !isEmpty { push(tag, nil) }
      return
    }
    let isHidden = element.isHidden
    if isEmpty {
      guard !isHidden, let state = visitor.open(element) else { return }
      return visitor.close(tag, state)
    }
    // Form end tags are so often misplaced that browsers ignore their nesting too.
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
    if open.count < Self.maximumDepth { open.push(tag, state) } else { excessDepth += 1 }
  }

  private mutating func end(_ tag: HTMLTag) {
    if excessDepth > 0 {
      if !tag.isVoid, tag != .other, tag != .form { excessDepth -= 1 }
      return
    }
    switch tag {
    case _ where tag == .br || tag == .p && !open.has(.p):
      // Browsers treat `</br>` as `<br>`, and a stray `</p>` as an empty paragraph.
      if hiddenDepth == nil { start(HTMLElement(.br, at: 0, of: [])) }
    default:
      switch open.ended(byEndOf: tag) {
      case .depth(let depth)?: close(to: depth)
      case .inlineElement(let index)?:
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
