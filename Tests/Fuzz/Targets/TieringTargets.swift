import MartletModel
import MartletNodeRuntime
import MartletStreams

/// The commands, indexes and manifests of tiered storage.
extension FuzzTarget {
    static let tieringTargets: [FuzzTarget] = [
        FuzzTarget("remote-log-command", samples: remoteCommandSamples, remoteCommand),
        FuzzTarget("remote-index", samples: remoteIndexSamples, remoteIndex),
        FuzzTarget("remote-manifest", samples: remoteManifestSamples, remoteManifest),
    ]

    private static func remoteManifestSamples() -> [ByteSlice] {
        var writer = ByteWriter()
        writer.lengthPrefixed("topic")
        for number: Int64 in [1, 2, 0] { writer.integer(number) }
        for number: UInt32 in [0, 1, 0] { writer.integer(number) }
        let stored = try? RemoteManifest(decoding: writer.slice).encoded(key: nil, salt: "salt")
        return [writer.slice, stored ?? .empty]
    }

    /// The input is an inventory, a manifest or only its body, which the checksum would shield.
    private static func remoteManifest(_ input: ByteSlice, _ run: FuzzRun) {
        let decoded = run.decoding {
            (try? StoredManifest(input).open(secret: nil)) ?? (try? RemoteManifest(decoding: input))
        }
        _ = try? ManifestInventory(decoding: input, RemoteKeys(namespace: "n"))
        guard let decoded else { return }
        run.expect(decoded.partition < decoded.partitionCount, "a partition outside its topic")
    }

    private static func remoteCommandSamples() -> [ByteSlice] {
        var segment = RemoteSegment(
            id: RemoteSegment.ID(generation: 0, nonce: 1),
            baseOffset: .zero
        )
        segment.endOffset = Offset(1)
        let commands: [RemoteLogCommand] = [
            .append(segment, from: .zero, tombstonesEnd: .zero),
            .replace([segment], from: .zero, compaction: Compaction(end: Offset(1))),
            .trimLocal(before: Offset(1)), .fence(generation: 1), .discard(generation: 0),
        ]
        return commands.map(\.encoded)
    }

    private static func remoteCommand(_ input: ByteSlice, _ run: FuzzRun) {
        guard let command = run.decoding({ try? RemoteLogCommand(decoding: input) }) else { return }
        run.expect(
            (try? RemoteLogCommand(decoding: command.encoded)) == command,
            "a remote log command came back changed"
        )
    }

    private static func remoteIndexSamples() -> [ByteSlice] {
        var writer = ByteWriter()
        writer.slice("MRTLTIER")
        for number: UInt32 in [1, 1, 1] { writer.integer(number) }
        for number: Int64 in [5, 1_000] { writer.integer(number) }
        for number: UInt32 in [0, 0, 100, 0] { writer.integer(number) }
        for number: Int64 in [7, 1, 2] { writer.integer(number) }
        return [writer.slice]
    }

    private static func remoteIndex(_ input: ByteSlice, _ run: FuzzRun) {
        guard let index = run.decoding({ try? RemoteIndex(decoding: input) }) else { return }
        run.expect(index.partCount > 0, "an index without a part")
    }
}
