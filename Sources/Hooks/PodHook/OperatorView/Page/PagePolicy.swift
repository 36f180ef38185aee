import Crypto
import FoundationEssentials

extension OperatorPage {
  /// The page's Content-Security-Policy: nothing runs and nothing is loaded but what stands in the
  /// page's own source.
  package static let contentSecurityPolicy = """
    default-src 'none'; script-src '\(hash(of: PageScript.text))'; \
    style-src '\(hash(of: PageStyle.text))'; img-src data:; connect-src 'self'; \
    form-action 'self'; base-uri 'none'; frame-ancestors 'none'
    """

  private static func hash(of text: StaticString) -> String {
    let digest = text.withUTF8Buffer { SHA256.hash(data: Data($0)) }
    return "sha256-" + Data(digest).base64EncodedString()
  }
}
