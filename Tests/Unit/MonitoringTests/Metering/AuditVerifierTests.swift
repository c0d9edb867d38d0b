import MartletModel
import Testing

@testable import MartletMonitoring

@Suite struct AuditVerifierTests {
    private let log = Self.chain(["a", "b", "c", "d"])

    private static func chain(_ names: [String]) -> [ByteSlice] {
        var previous = AuditLink.noHash
        return names.enumerated().map { number, name in
            let object = ByteSlice(#"{"resource":"\#(name)"}"#)
            let link = AuditLink.chain(object, as: Int64(number), after: previous)
            previous = link.hash
            return link.record
        }
    }

    private func head(_ number: Int) throws -> AuditHead {
        try #require(AuditHead("\(number):\(AuditLink(log[number])?.hash ?? "")"))
    }

    private func verify(
        _ records: [ByteSlice],
        saved: AuditHead? = nil,
        logStart: Int64 = 0
    ) throws -> AuditVerifier {
        var verifier = AuditVerifier(saved: saved)
        for record in records { try verifier.add(record) }
        try verifier.finish(logStart: logStart)
        return verifier
    }

    @Test func everyChangedByteIsDetected() throws {
        #expect(try verify(log).head == head(3))
        for place in 0..<log[3].count {
            var bytes = log[3].array
            bytes[place] ^= 1
            #expect(throws: AuditFault.self) { try verify(log[..<3] + [ByteSlice(bytes)]) }
        }
    }

    @Test func removedReorderedAndReplacedRecordsAreDetected() {
        #expect(throws: AuditFault.outOfSequence(expected: 1, found: 2)) {
            try verify([log[0], log[2]])
        }
        #expect(throws: AuditFault.outOfSequence(expected: 2, found: 0)) {
            try verify([log[1], log[0]])
        }
        #expect(throws: AuditFault.unlinked(sequence: 2)) {
            try verify(Self.chain(["a", "x"]) + log[2...])
        }
    }

    @Test func aSavedHeadRevealsTruncationAndRewriting() throws {
        let saved = try head(2)
        #expect(try verify(log, saved: saved).hasSavedHead)
        #expect(throws: AuditFault.truncated(saved)) { try verify(Array(log[..<2]), saved: saved) }
        #expect(throws: AuditFault.truncated(saved)) { try verify([], saved: saved) }
        let forged = Self.chain(["a", "x", "c", "d"])
        #expect(throws: AuditFault.rewritten(saved)) { try verify(forged, saved: saved) }
        #expect(throws: AuditFault.rewritten(saved)) { try verify([forged[3]], saved: saved) }
    }

    @Test func retentionIsNotAFault() throws {
        let retained = Array(log[2...])
        #expect(try verify(retained).firstSequence == 2)
        #expect(try verify(retained, saved: head(1)).hasSavedHead)
        #expect(try !verify(retained, saved: head(0)).hasSavedHead)
        #expect(try !verify([], saved: head(3), logStart: 4).hasSavedHead)
    }

    @Test(arguments: ["", "1", "1:ab", "-1:" + AuditLink.noHash, "1:" + AuditLink.noHash + ":"])
    func invalidHeadsAreRejected(text: String) { #expect(AuditHead(text) == nil) }
}
