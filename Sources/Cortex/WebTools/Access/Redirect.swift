import NIOHTTP1

/// Where an answer sends whoever asked (RFC 9110, section 15.4).
struct Redirect {
  private let address: WebAddress

  /// Nil if the answer is none that is followed.
  init?(_ response: WebResponse, to request: WebRequest) {
    let repeatsMethod = [307, 308].contains(response.status)
    guard [301, 302, 303, 307, 308].contains(response.status),
      !repeatsMethod || request.method == .GET || request.method == .HEAD,
      let location = response.header("location"),
      let address = request.address.resolving(location)
    else { return nil }
    self.address = address
  }

  /// What was meant for one server is not for another, nor for the same one on its way back from there.
  func apply(to request: inout WebRequest) {
    if address.origin != request.address.origin { request.credentials = [:] }
    if request.method != .HEAD { request.method = .GET }
    request.body = nil
    request.headers.remove(name: "Content-Type")
    request.address = address
    request.redirects -= 1
  }
}
