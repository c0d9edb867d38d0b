internal import MartletCheckers
internal import MartletModel
internal import MartletStorage

/// Searches every write to an encrypted node's disks for plaintext and for reused nonces.
///
/// It sees a write before the disk does, so torn writes and deleted files are covered.
final class CiphertextMonitor: SimulationComponent {
    /// Bytes that the stored data contains, each too long to occur in ciphertext by chance.
    private static let plaintexts: [(name: String, bytes: [UInt8])] = [
        ("a key", Array("\u{6}key/0".utf8)), ("a member's URL", Array("http://node-".utf8)),
        ("a snapshot", Array("MRTLSNAP".utf8)), ("a segment", Array("MRTLSEGM".utf8)),
        ("a value file", Array("MRTLVALS".utf8)),
        ("a record batch's timestamps", [3, 0xe8, 0, 0, 0, 0, 0, 0, 3, 0xe8]),
    ]
    private static let beginsPlaintext = (0...UInt8.max).map { byte in
        plaintexts.contains { $0.bytes[0] == byte }
    }

    /// A record begins with its key's ID, a salt and a nonce, and at least a tag follows.
    private static let headerBytes = 28
    private static let tagBytes = 16

    let context: SimulationContext
    /// What followed each record header; a write that is retried repeats both.
    private var records: [[UInt8]: [UInt8]] = [:]

    /// Does nothing in a run without encryption; otherwise the disks retain the monitor.
    static func attach(to cluster: Cluster) {
        guard cluster.options.encrypts else { return }
        let monitor = CiphertextMonitor(cluster.context)
        for node in cluster.nodes {
            for volume in node.volumes {
                volume.disk.onWrite = { [unowned node] path, slices in
                    monitor.context.verify {
                        try monitor.check(slices.flatMap(\.array), in: path, on: node)
                    }
                }
            }
        }
    }

    private init(_ context: SimulationContext) { self.context = context }

    private func check(_ bytes: [UInt8], in path: String, on node: SimulatedNode) throws(Violation)
    {
        let id = node.keys.flatMap { UInt32($0.keyring.activeID, radix: 16) } ?? 0
        let key = (0..<4).map { UInt8(truncatingIfNeeded: id >> (8 * $0)) }
        let beginsPlaintext = Self.beginsPlaintext
        for start in bytes.indices
        where beginsPlaintext[Int(bytes[start])] || bytes[start] == key[0] {
            let rest = bytes[start...]
            if let found = Self.plaintexts.first(where: { rest.starts(with: $0.bytes) }) {
                throw Violation(
                    .encryptionAtRest,
                    "node \(node.id) writes \(found.name) to \(path) in the clear"
                )
            }
            guard rest.starts(with: key), rest.count >= Self.headerBytes + Self.tagBytes else {
                continue
            }
            let body = Array(rest.dropFirst(Self.headerBytes).prefix(Self.tagBytes))
            if let earlier = records.updateValue(
                body,
                forKey: Array(rest.prefix(Self.headerBytes))
            ), earlier != body {
                throw Violation(.encryptionAtRest, "node \(node.id) reuses a nonce in \(path)")
            }
            mark(Self.probe(for: path))
        }
    }

    private static func probe(for path: String) -> CoverageProbe {
        if path.hasPrefix("journal/") { return .journalEncrypted }
        if path.hasSuffix(".values") { return .valuesEncrypted }
        return path.contains(".log") ? .segmentEncrypted : .snapshotEncrypted
    }
}
