/// The role of an HTML page region, from its tag, ARIA role or class. Text extraction uses it to
/// find the main content.
enum Landmark {
  case main
  case article
  /// Content related to the main text, such as a sidebar.
  case aside
  /// Content repeated on every page: navigation, footers and cookie banners.
  case boilerplate

  private static let banners = ["banner", "notice", "popup", "modal", "overlay", "dialog", "bar"]

  /// Returns nil for an element without such a role.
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

  /// Matches `<div class="cookie-banner">`, but not an article about cookies.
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
