import MartletCLISupport
import MartletCryptography
import MartletGroups
import MartletKeyspace
import MartletModel
import MartletNodeSettings

/// The verified content of a snapshot file; of a large one, only the index is in memory.
struct SavedKeyspace {
    let replica: KeyspaceReplica

    /// Identifies the content, so that nodes which were restored differently cannot form a cluster.
    let origin: String

    var keyspace: Keyspace { replica.keyspace }

    /// Reads the file; unless `minimumBump` is 0, the cluster's first leader raises the revision.
    init(
        _ file: SnapshotFile,
        minimumBump: Int64 = 0,
        flush: ValueSpool.Flush? = nil
    ) throws(CLIError) {
        var spool = ValueSpool(
            seed: file.digest.array.reduce(0) { $0 << 8 | UInt64($1) },
            flush: flush
        )
        var keyspace = try file.keyspace(through: &spool)
        var variant = ""
        if minimumBump > 1 {
            guard (try? keyspace.bumpRevision(by: minimumBump)) != nil else {
                throw CLIError(
                    failure: "cannot raise revision \(keyspace.revision) by \(minimumBump)",
                    cause: "the result would exceed 2^61",
                    fix: "use a smaller --bump-revision"
                )
            }
        }
        if minimumBump > 0 {
            keyspace.awaitNewRevision()
            variant = "+\(minimumBump) raised"
        }
        // The layout is replicated state, and another version may restore the file without one.
        if let layout = keyspace.valueLayout { variant += " files \(layout.inlineBytesMax)" }
        let digest =
            variant.isEmpty ? file.digest : SHA256.of(ByteSlice(file.digest.array + variant.utf8))
        replica = KeyspaceReplica(keyspace, files: spool.files)
        origin = digest.array.map { TerminalText.hex($0, digits: 2) }.joined()
    }
}
