import MartletController
import MartletModel
import MartletNodeRuntime

@testable import MartletMonitoring

/// The notes by which nodes exchange diagnostic reports.
extension FuzzTarget {
    static let diagnosticsTargets: [FuzzTarget] = [
        FuzzTarget("diagnostics-note", samples: diagnosticsSamples) {
            roundTrip(DiagnosticsMessage.self, $0, $1)
        }
    ]

    private static func diagnosticsSamples() -> [ByteSlice] {
        let bodies: [DiagnosticsMessage.Body] = [
            .request(ReportQuery(sectionNames: ["host", "events"], tenant: nil)),
            .request(ReportQuery(sectionNames: ["traffic"], tenant: TenantID(3))),
            .acknowledgement(time: 1_000), .report("{}"), .failure(.busy),
        ]
        return bodies.map { DiagnosticsMessage(collection: 7, $0).encoded }
    }
}
