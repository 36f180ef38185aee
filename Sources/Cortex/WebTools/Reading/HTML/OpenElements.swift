/// The HTML parser's stack of open elements, with the standard's rules for implied end tags.
struct OpenElements<ElementState> {
  /// The effect of an end tag on the stack.
  enum End {
    /// Pop the stack to this depth.
    case depth(Int)
    /// Close only the inline element at this index. The blocks inside it stay open.
    case inlineElement(Int)
  }

  private struct Entry {
    let tag: HTMLTag
    /// The index of the nearest ancestor with the same tag, or -1.
    let previous: Int
    /// The index of the nearest ancestor that is not inline, or -1.
    let block: Int
    /// Nil if the element is hidden or already closed.
    var state: ElementState?
  }

  private var entries: [Entry] = []
  /// For each tag, the index of its innermost open element, or -1.
  private var last = [Int](repeating: -1, count: HTMLTag.allCases.count)
  private var lastBlock = -1

  var count: Int { entries.count }

  func has(_ tag: HTMLTag) -> Bool { last(tag) > last(Self.scopeBoundaries) }

  mutating func push(_ tag: HTMLTag, _ state: ElementState?) {
    entries.append(Entry(tag: tag, previous: last[tag.rawValue], block: lastBlock, state: state))
    last[tag.rawValue] = entries.count - 1
    if !tag.isInline { lastBlock = entries.count - 1 }
  }

  mutating func pop() -> (HTMLTag, ElementState?)? {
    guard let entry = entries.popLast() else { return nil }
    last[entry.tag.rawValue] = entry.previous
    lastBlock = entry.block
    return (entry.tag, entry.state)
  }

  /// Closes an element without closing its descendants.
  mutating func end(at index: Int) -> ElementState? {
    let state = entries[index].state
    entries[index].state = nil
    last[entries[index].tag.rawValue] = entries[index].previous
    return state
  }

  /// Scope boundaries: tags inside these elements cannot close elements outside.
  private static var scopeBoundaries: [HTMLTag] {
    [.td, .th, .caption, .table, .template, .object]
  }
  private static var headings: [HTMLTag] { [.h1, .h2, .h3, .h4, .h5, .h6] }

  private func last(_ tag: HTMLTag) -> Int { last[tag.rawValue] }

  private func last(_ tags: [HTMLTag]) -> Int {
    tags.reduce(-1) { max($0, last[$1.rawValue]) }
  }

  /// Returns what an end tag closes, or nil to ignore the tag.
  func ended(byEndOf tag: HTMLTag) -> End? {
    switch tag {
    case .table: return last(.table) >= 0 ? .depth(last(.table)) : nil
    case .tr, .td, .th, .tbody, .thead, .tfoot, .caption:
      return last(tag) > last(.table) ? .depth(last(tag)) : nil
    case .svg, .math, .object, .template: return last(tag) >= 0 ? .depth(last(tag)) : nil
    case _ where tag.headingLevel != nil:
      // Any heading's end tag closes any heading.
      let heading = last(Self.headings)
      return heading > last(Self.scopeBoundaries) ? .depth(heading) : nil
    default:
      let index = last(tag)
      guard index > last(Self.scopeBoundaries) else { return nil }
      if !tag.isInline || index > lastBlock { return .depth(index) }
      return tag == .a || tag == .code ? .inlineElement(index) : nil
    }
  }

  /// Returns the depth to pop to before a start tag, or nil if it closes nothing.
  func depthEnded(byStartOf tag: HTMLTag) -> Int? {
    let boundary = last(Self.scopeBoundaries)
    var first = Int.max
    func end(_ tags: HTMLTag..., within bound: Int) {
      for tag in tags where last(tag) > bound { first = min(first, last(tag)) }
    }
    switch tag {
    case .button, .option: end(tag, within: boundary)
    case .optgroup: end(.option, .optgroup, within: boundary)
    case .li: end(.li, within: max(boundary, last([.ul, .ol, .menu, .dir])))
    case .dt, .dd: end(.dt, .dd, within: max(boundary, last(.dl)))
    case .td, .th: end(.td, .th, within: max(last(.table), last(.tr)))
    case .tr: end(.tr, .caption, within: last(.table))
    case .tbody, .thead, .tfoot:
      end(.tbody, .thead, .tfoot, .tr, .caption, within: last(.table))
    case .rt, .rp: end(.rt, .rp, within: boundary)
    default: break
    }
    if tag.isBlock {
      end(.p, within: max(boundary, last(.button)))
      // These cannot contain visible block content.
      end(.select, .svg, .math, within: boundary)
    }
    if tag.headingLevel != nil {
      end(.h1, .h2, .h3, .h4, .h5, .h6, within: max(boundary, lastNonHeadingBlock))
    }
    return first == .max ? nil : first
  }

  /// A heading closes an enclosing heading only if no other block lies between them.
  private var lastNonHeadingBlock: Int {
    guard lastBlock >= 0, entries[lastBlock].tag.headingLevel != nil else { return lastBlock }
    return entries[lastBlock].block
  }
}
