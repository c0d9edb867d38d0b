import MartletFormats
import MartletModel

/// The trace context that callers send, and the responses of a collector.
extension FuzzTarget {
    static let tracingTargets: [FuzzTarget] = [
        FuzzTarget("trace-context", samples: traceContextSamples, traceContext),
        // A response, which has at most 64 KiB, is parsed into a tree.
        FuzzTarget("otlp-response", bytesPerByte: 64, samples: responseSamples, exportResponse),
    ]

    private static func traceContextSamples() -> [ByteSlice] {
        ["00-0123456789abcdef0123456789abcdef-00000000000000a7-01", "a=1, b@c=x y"]
    }

    private static func responseSamples() -> [ByteSlice] {
        [
            ByteSlice([0x0a, 5, 0x08, 7, 0x12, 1, 0x61]),
            #"{"partialSuccess":{"rejectedSpans":"7"}}"#,
        ]
    }

    /// The input is tried as `traceparent` and as `tracestate`.
    private static func traceContext(_ input: ByteSlice, _ run: FuzzRun) {
        if let parent = run.decoding({ TraceParent(parsing: input) }) {
            run.expect(
                TraceParent(parsing: parent.encoded) == parent,
                "\(parent) came back changed"
            )
            run.expect(parent.encoded[2..<53] == input[2..<53], "the IDs of \(parent) were misread")
        }
        let state = run.decoding { TraceState(parsing: input) }
        run.expect(
            TraceState(parsing: ByteSlice(state.text)) == state,
            "\(state) came back changed"
        )
        run.expect(
            state.text.utf8.allSatisfy { (0x20...0x7e).contains($0) },
            "\(state) is not printable"
        )
    }

    private static func exportResponse(_ input: ByteSlice, _ run: FuzzRun) {
        let responses = run.decoding {
            [try? ExportResponse(protobuf: input), try? ExportResponse(json: input)]
        }
        for case let response? in responses {
            run.expect(response.rejectedSpanCount >= 0, "\(response) has a negative count")
        }
    }
}
