import Foundation
import Testing

/// Libraries trap on some JSON, so only Model/JSON reads it (docs/design/administration.md).
struct JSONRuleTests {
    private func places(holding words: [String], in files: [SourceFile]) -> [String] {
        files.flatMap { file in file.code(holding: words).map { file.place($0.index) } }
    }

    @Test func noLibraryReadsJSON() {
        let decoders = [
            "JSONDecoder", "JSONSerialization", "JWTPayload", "jwksJSON", ".decode(as:",
        ]
        // These decode an application's types, and must do so with `decodeScreened`.
        let screening = [
            "Coordination/Common/Codec.swift", "Client/Services/Flags/FlagSubscription.swift",
        ].map {
            "Sources/SDK/" + $0
        }
        let files = SourceFile.sources.filter { !$0.isIn(["Model/JSON"]) }
        let screened = files.filter { screening.contains($0.path) }
        #expect(places(holding: decoders, in: files.filter { !screening.contains($0.path) }) == [])
        #expect(places(holding: [".decode("], in: screened) == [])
        #expect(places(holding: [".decodeScreened("], in: screened).count == screening.count)
    }
}
