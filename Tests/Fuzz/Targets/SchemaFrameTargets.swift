import MartletClient
import MartletModel

/// The SDK's parser of Confluent's wire format.
extension FuzzTarget {
    static let schemaFrameTargets = [
        FuzzTarget(
            "schema-frame",
            samples: { [ByteSlice([0, 0, 0, 1, 2, 4, 0, 0x80, 1, 7])] },
            schemaFrame
        )
    ]

    private static func schemaFrame(_ input: ByteSlice, _ run: FuzzRun) {
        for format in SchemaDefinition.Format.allCases {
            let parsed = run.decoding { try? SchemaFrame(parsing: input.array, as: format) }
            guard let frame = parsed else { continue }
            let again = try? SchemaFrame(parsing: frame.bytes, as: format)
            run.expect(again == frame, "a \(format) frame changes when it is written")
        }
    }
}
