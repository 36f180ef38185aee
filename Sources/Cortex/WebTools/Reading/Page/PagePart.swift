/// What a part of a page is there for, as its author says.
enum PagePart {
  case main
  case article
  /// Beside the text, and not the same on each page: remarks, related things.
  case aside
  /// The same on each page: menus, imprint, questions about cookies.
  case surroundings

  private static let banners = ["banner", "notice", "popup", "modal", "overlay", "dialog", "bar"]

  /// - Returns: nil for a part of no such kind.
  init?(_ element: HTMLElement) {
    switch element.has(.role) ? element.word(.role) : "" {
    case "main": self = .main
    case "article": self = .article
    case "complementary": self = .aside
    case "navigation", "contentinfo", "banner": self = .surroundings
    default:
      switch element.tag {
      case .main: self = .main
      case .article: self = .article
      case .aside: self = Self.asksForConsent(element) ? .surroundings : .aside
      case .nav, .footer: self = .surroundings
      case .div, .section, .dialog, .form:
        guard Self.asksForConsent(element) else { return nil }
        self = .surroundings
      default: return nil
      }
    }
  }

  /// Such as `<div class="cookie-banner">`. An article on cookies is none.
  private static func asksForConsent(_ element: HTMLElement) -> Bool {
    for attribute in [HTMLAttribute.id, .class] where element.has(attribute) {
      let name = element.word(attribute)
      if name.contains("cookie") || name.contains("consent") || name.contains("gdpr"),
        banners.contains(where: { name.contains($0) })
      {
        return true
      }
    }
    return false
  }
}
