/// The HTML elements that affect the conversion of a page to text. Case names are the tag names.
enum HTMLTag: Int, CaseIterable {
  case a, address, area, article, aside, audio, base, basefont, bgsound, blockquote, body, br,
    button
  case canvas, caption, center, code, col, datalist, dd, details, dialog, dir, div, dl, dt, embed
  case fieldset, figcaption, figure, footer, form, frame, frameset, h1, h2, h3, h4, h5, h6
  case head, header, hgroup, hr, html, iframe, img, input, kbd, legend, li, link, listing
  case main, math, menu, meta, nav, noembed, noframes, noscript, object, ol, optgroup, option
  case p, param, pre, q, rp, rt, samp, script, search, section, select, source, style, sub, summary
  case sup, svg, table, tbody, td, template, textarea, tfoot, th, thead, title, tr, track
  case ul, video, wbr, xmp
  /// Any other element. It is treated as inline and has no formatting.
  case other

  private static let byName = Dictionary(uniqueKeysWithValues: allCases.map { ("\($0)", $0) })

  init(_ name: ArraySlice<UInt8>) {
    self = Self.byName[name.lowercasedName] ?? .other
  }

  /// Whether the element has no content and no end tag.
  var isVoid: Bool {
    switch self {
    case .area, .base, .basefont, .bgsound, .br, .col, .embed, .frame, .hr, .img, .input, .link,
      .meta, .param, .source, .track, .wbr:
      true
    default: false
    }
  }

  /// Whether the content is raw text instead of markup. That includes `noscript`, as in a browser
  /// with scripting enabled.
  var isRaw: Bool {
    switch self {
    case .iframe, .noembed, .noframes, .noscript, .script, .style, .textarea, .title, .xmp: true
    default: false
    }
  }

  /// Whether the content is not rendered as text.
  var hidesContent: Bool {
    switch self {
    case .audio, .canvas, .datalist, .math, .object, .rp, .svg, .template, .video: true
    default: false
    }
  }

  /// Whether the element is inline. Its end tag does not close block elements.
  var isInline: Bool {
    switch self {
    case .a, .code, .kbd, .other, .q, .rp, .rt, .samp, .sub, .sup: true
    default: false
    }
  }

  var headingLevel: Int? {
    switch self {
    case .h1: 1
    case .h2: 2
    case .h3: 3
    case .h4: 4
    case .h5: 5
    case .h6: 6
    default: nil
    }
  }

  /// Whether the element starts a new line and closes an open paragraph.
  var isBlock: Bool {
    switch self {
    case .address, .article, .aside, .blockquote, .center, .dd, .details, .dialog, .dir, .div, .dl,
      .dt, .fieldset, .figcaption, .figure, .footer, .form, .frameset, .h1, .h2, .h3, .h4, .h5, .h6,
      .header, .hgroup, .hr, .legend, .li, .listing, .main, .menu, .nav, .ol, .p, .pre, .search,
      .section, .summary, .table, .ul, .xmp:
      true
    default: false
    }
  }
}
