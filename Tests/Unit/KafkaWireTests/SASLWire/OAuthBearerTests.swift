import MartletKafkaWire
import MartletModel
import Testing

@Suite struct OAuthBearerTests {
    private func decode(_ text: String) throws(SASLError) -> OAuthBearerMessage {
        try OAuthBearerMessage(decoding: ByteSlice(text.replacing("^", with: "\u{1}")))
    }

    @Test func theHeaderMayNameAUserAndOtherKeysAreIgnored() throws {
        let message = try decode("n,a=a=2Cb,^host=example.org^auth=bearer  a.b.c^trace=1^^")
        #expect(message == OAuthBearerMessage(token: "a.b.c", authorizationID: "a,b"))
        #expect(try OAuthBearerMessage(decoding: message.encoded) == message)
        #expect(try decode("n,,^auth=Bearer t^^").authorizationID == nil)
    }

    @Test(arguments: [
        "", "^", "n,,^^", "n,,^auth=^^", "n,,^auth=Bearer secret^", "n,,^auth=Basic secret^^",
        "n,,^auth=Bearer secret^auth=Bearer b^^", "p=tls,,^auth=Bearer secret^^",
        "n,secret,^auth=Bearer t^^", "n,,^auth=Bearer secret more^^",
    ])
    func invalidMessagesAreRejectedWithoutBeingQuoted(text: String) {
        let error = #expect(throws: SASLError.self) { try decode(text) }
        #expect(error?.sentence.contains("secret") == false)
    }
}
