import JSON
import LLMProtocols
import ServiceKit
import Testing

@testable import Accounting

@Suite struct ClaimRulesTests {
  private static let ada = #""ada@acme.example""#

  /// Returns the user's name, or nil for status 401.
  private func user(_ userClaim: String, _ fields: String, audience: String = "a") throws -> String?
  {
    let rules = ClaimRules(
      issuer: "i", audiences: ["a", "b"], userClaim: userClaim, teamClaim: nil)
    let text = #"{"iss": "i", "aud": "\#(audience)", "exp": 9, \#(fields)}"#
    let claims = try JSONDocument(parsing: Array(text.utf8)).root
    do throws(APIError) {
      return try rules.check(claims, now: 0).user.name
    } catch {
      #expect(error.status == 401)
      return nil
    }
  }

  /// In the fields, `FLAG` stands for the value that says whether the address is verified.
  @Test(arguments: [
    ("email", #""email": \#(ada), "email_verified": FLAG"#),
    ("sub", #""sub": \#(ada), "email_verified": FLAG"#),
    ("upn", #""upn": \#(ada), "xms_edov": FLAG"#),
    ("email", #""email": \#(ada), "email_verified": true, "xms_edov": FLAG"#),
    ("https://a.example/email", #""https://a.example/email": \#(ada), "email_verified": FLAG"#),
    (
      "https://a.example/mail",
      #""https://a.example/mail": \#(ada), "https://a.example/email_verified": FLAG"#
    ),
    ("user.mail", #""user": {"mail": \#(ada), "email_verified": FLAG}"#),
    ("work_email", #""work_email": \#(ada), "work_email_verified": FLAG"#),
  ])
  func anAddressCountsOnlyIfNothingCallsItUnverified(claim: String, fields: String) throws {
    for flag in ["false", #""false""#, #""False""#, "0", #""0""#, #""""#] {
      #expect(try user(claim, fields.replacing("FLAG", with: flag)) == nil, "\(flag)")
    }
    for flag in ["true", #""True""#, "1", #""1""#, "null"] {
      #expect(
        try user(claim, fields.replacing("FLAG", with: flag)) == "ada@acme.example", "\(flag)")
    }
  }

  @Test func aNameThatIsNoAddressNeedsNoVerification() throws {
    #expect(try user("sub", #""sub": "00u1ab", "email_verified": false"#) == "00u1ab")
  }

  @Test(arguments: [("a", true), ("b", true), ("c", false), ("a,b", false)])
  func anyOfTheAudiencesCounts(audience: String, isValid: Bool) throws {
    #expect(try (user("sub", #""sub": "ada""#, audience: audience) != nil) == isValid)
  }

  @Test(arguments: [
    (#""issuer": "b""#, #""user_prefix" is missing"#),
    (#""issuer": "b", "user_prefix": "k""#, #""user_prefix" must be"#),
    (#""issuer": "b", "user_prefix": "Pod:""#, #""user_prefix" must be"#),
    (#""issuer": "b", "user_prefix": "pod:x:""#, #""user_prefix" must be"#),
    (#""issuer": "b", "user_prefix": "pod:""#, #""user_prefix" duplicates"#),
    (#""issuer": "a", "user_prefix": "b:""#, #""issuer" is named twice"#),
    (#""issuer": "first", "user_prefix": "b:""#, #""issuer" is named twice"#),
    (#""issuer": "b", "user_prefix": "b:", "team_claim": "groups""#, #""team_claim" and "teams""#),
  ])
  func aFurtherIssuerMustBeToldApartAndLimited(fields: String, problem: String) {
    let common = #""audiences": ["x"], "user_claim": "sub""#
    let text =
      #"{"issuers": [{"issuer": "a", "user_prefix": "pod:", \#(common)}, {\#(fields), \#(common)}]}"#
    let error = #expect(throws: ConfigurationError.self) {
      try IssuersFile.read(Array(text.utf8), first: "first")
    }
    #expect(error?.description.hasPrefix("entry 2: \(problem)") == true)
  }
}
