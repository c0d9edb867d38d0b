import MartletModel
import MartletStreams

@testable import MartletMonitoring

/// The notes that carry audit and usage records to their leader, and the audit records themselves.
extension FuzzTarget {
    static let meteringTargets: [FuzzTarget] = [
        FuzzTarget("metering-note", samples: meteringSamples, meteringNote),
        FuzzTarget("audit-record", samples: { [auditSample] }, auditRecord),
    ]

    private static func meteringSamples() -> [ByteSlice] {
        let id = SubmissionID(boot: 1, number: 2)
        let submission = Submission(id: id, records: [#"{"a":1}"#, #"{"b":2}"#])
        return [MeteringMessage.submit(.audit, submission), .acknowledge(.usage, id)].map(\.encoded)
    }

    private static var auditSample: ByteSlice {
        AuditLink.chain(#"{"a":1}"#, as: 0, after: AuditLink.noHash).record
    }

    private static func meteringNote(_ input: ByteSlice, _ run: FuzzRun) {
        guard let message = run.decoding({ try? MeteringMessage(decoding: input) }) else { return }
        run.expect((try? MeteringMessage(decoding: message.encoded)) == message, "a note changed")
        guard case .submit(let log, let submission) = message else { return }
        let node = NodeID(1)
        let builder = LogTail().batch(of: submission, from: node, in: log, at: .zero, timestamp: 0)
        let tail = LogTail(after: builder.batch)
        run.expect(tail.contains(submission.id, from: node), "the tail lacks the submission")
    }

    private static func auditRecord(_ input: ByteSlice, _ run: FuzzRun) {
        var verifier = AuditVerifier()
        guard run.decoding({ try? verifier.add(input) }) != nil else { return }
        run.expect((try? verifier.add(input)) == nil, "a repeated record passed verification")
    }
}
