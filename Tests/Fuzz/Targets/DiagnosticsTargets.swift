import MartletBytes
import MartletController

@testable import MartletDiagnostics

/// The notes by which nodes exchange diagnostic reports.
extension FuzzTarget {
    static let diagnosticsTargets: [FuzzTarget] = [
        FuzzTarget("diagnostics-note", samples: diagnosticsSamples, diagnosticsNote)
    ]

    private static func diagnosticsSamples() -> [ByteSlice] {
        let bodies: [DiagnosticsNote.Body] = [
            .request(ReportQuery(sectionNames: ["host", "events"], tenant: nil)),
            .request(ReportQuery(sectionNames: ["traffic"], tenant: TenantID(3))),
            .acknowledgement(time: 1_000), .report("{}"), .failure(.busy),
        ]
        return bodies.map { DiagnosticsNote(collection: 7, $0).bytes }
    }

    private static func diagnosticsNote(_ input: ByteSlice, _ run: FuzzRun) {
        guard let note = run.decoding({ try? DiagnosticsNote(decoding: input) }) else { return }
        run.expect((try? DiagnosticsNote(decoding: note.bytes)) == note, "a note changed")
    }
}
