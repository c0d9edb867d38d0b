import MartletModel
import MartletStreams

/// What an importer sends to a partition.
extension FuzzTarget {
    static let recordImportTargets: [FuzzTarget] = [
        FuzzTarget("import-command", bytesPerByte: 32, samples: importCommandSamples, importCommand)
    ]

    private static func importCommandSamples() -> [ByteSlice] {
        let commands: [ImportCommand] = [
            .begin(logStart: Offset(7)), .write(offsets: .zero..<Offset(9), batches: []), .finish,
        ]
        return commands.map(\.encoded)
    }

    private static func importCommand(_ input: ByteSlice, _ run: FuzzRun) {
        if let batch = try? RecordBatch(input) { _ = try? ImportEnvelope(batch) }
        guard let command = run.decoding({ try? ImportCommand(decoding: input) }) else { return }
        run.expect(command.encoded == input, "the command came back changed")
        if case .write(_, let batches) = command {
            for batch in batches where (try? batch.validateImported(batch.payload)) != nil {
                _ = try? batch.suffix(from: batch.header.baseOffset, of: batch.payload)
            }
        }
        var partition = Partition()
        _ = partition.apply(importing: .begin(logStart: .zero), epoch: LeaderEpoch(1), at: .zero)
        let first = partition.apply(importing: command, epoch: LeaderEpoch(1), at: .zero)
        let second = partition.apply(importing: command, epoch: LeaderEpoch(1), at: .zero)
        run.expect(
            first.map(\.lastOffset) == second.map(\.lastOffset),
            "a repetition moved the end"
        )
    }
}
