/// The elements that mean something to a reader. Each case is called as its tag is.
enum HTMLTag: Int, CaseIterable {
  case a, address, area, article, aside, audio, base, basefont, bgsound, blockquote, body, br,
    button
  case canvas, caption, center, code, col, datalist, dd, details, dialog, dir, div, dl, dt, embed
  case fieldset, figcaption, figure, footer, form, frame, frameset, h1, h2, h3, h4, h5, h6
  case head, header, hgroup, hr, html, iframe, img, input, kbd, legend, li, link, toolCache
  case main, math, menu, meta, nav, noembed, noframes, noscript, object, ol, optgroup, option
  case p, param, pre, q, rp, rt, samp, script, search, section, select, source, style, sub, summary
  case sup, svg, table, tbody, td, template, textarea, tfoot, th, thead, title, tr, track
  case ul, video, wbr, xmp
  /// Any other: it stands in a line, and says nothing.
  case other

  private static let byName = Dictionary(uniqueKeysWithValues: allCases.map { ("\($0)", $0) })

  init(_ name: ArraySlice<UInt8>) {
    self = Self.byName[name.asciiLowercased] ?? .other
  }

  /// Has no content, and no end tag.
  var isVoid: Bool {
    switch self {
    case .area, .base, .basefont, .bgsound, .br, .col, .embed, .frame, .hr, .img, .input, .link,
      .meta, .param, .source, .track, .wbr:
      true
    default: false
    }
  }

  /// Whose content is no markup. That of `noscript` is none to a browser that runs scripts: it says
  /// what is not so in one.
  var isRaw: Bool {
    switch self {
    case .iframe, .noembed, .noframes, .noscript, .script, .style, .textarea, .title, .xmp: true
    default: false
    }
  }

  /// Whose content is not shown, or no text.
  var hidesContent: Bool {
    switch self {
    case .audio, .canvas, .datalist, .math, .object, .rp, .svg, .template, .video: true
    default: false
    }
  }

  /// Stands in a line. Its end tag does not end what is no part of lines.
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

  /// Begins a line, and ends a paragraph that has not been ended.
  var isBlock: Bool {
    switch self {
    case .address, .article, .aside, .blockquote, .center, .dd, .details, .dialog, .dir, .div, .dl,
      .dt, .fieldset, .figcaption, .figure, .footer, .form, .frameset, .h1, .h2, .h3, .h4, .h5, .h6,
      .header, .hgroup, .hr, .legend, .li, .toolCache, .main, .menu, .nav, .ol, .p, .pre, .search,
      .section, .summary, .table, .ul, .xmp:
      true
    default: false
    }
  }
}
