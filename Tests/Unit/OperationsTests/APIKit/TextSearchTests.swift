import MartletModel
import Testing

@testable import MartletOperations

@Suite struct TextSearchTests {
    @Test func itAgreesWithASubstringSearchForAllShortTexts() {
        var texts = [""]
        for _ in 0..<5 { texts = [""] + texts.flatMap { [$0 + "a", $0 + "B"] } }
        for needle in texts {
            let search = TextSearch(needle.uppercased())
            for text in texts {
                #expect(
                    search.matches(ByteSlice(text)) == (needle.isEmpty || text.contains(needle))
                )
            }
        }
    }
}
