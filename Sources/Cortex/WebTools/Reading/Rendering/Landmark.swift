/// What a part of a page is there for, as its author says.
enum Landmark {
  case main
  case article
  /// Beside the text, and not the same on each page: remarks, related things.
  case aside
  /// The same on each page: menus, imprint, questions about cookies.
  case boilerplate

  private static let banners = ["banner", "notice", "popup", "modal", "overlay", "dialog", "bar"]

  /// - Returns: nil for a part of no such kind.
  init?(_ element: HTMLElement) {
    switch element.has(.role) ? element.keyword(.role) : "" {
    case "main": self = .main
    case "article": self = .article
    case "complementary": self = .aside
    case "navigation", "contentinfo", "banner": self = .boilerplate
    default:
      switch element.tag {
      case .main: self = .main
      case .article: self = .article
      case .aside: self = Self.isConsentBanner(element) ? .boilerplate : .aside
      case .nav, .footer: self = .boilerplate
      case .div, .section, .dialog, .form:
        guard Self.isConsentBanner(element) else { return nil }
        self = .boilerplate
      default: return nil
      }
    }
  }

  /// Such as `<div class="cookie-banner">`. An article on cookies is none.
  private static func isConsentBanner(_ element: HTMLElement) -> Bool {
    for attribute in [HTMLAttribute.id, .class] where element.has(attribute) {
      let name = element.keyword(attribute)
      if name.contains("cookie") || name.contains("consent") || name.contains("gdpr"),
        banners.contains(where: { name.contains($0) })
      {
        return true
      }
    }
    return false
  }
}
