import MartletModel
import MartletNodeRuntime

@testable import MartletBackup
@testable import MartletServices

extension FuzzTarget {
    static let backupTargets: [FuzzTarget] = [
        FuzzTarget("backup-manifest", samples: manifestSamples, manifest),
        FuzzTarget("cut-note", samples: cutSamples) {
            roundTrip(PeerCall<CutRequest>.self, $0, $1)
        },
    ]

    private static func manifestSamples() -> [ByteSlice] {
        var summary = BackupSummary(cluster: "c1", created: 0, isScheduled: true)
        (summary.id, summary.catalog) = ("1", "1/1")
        let objects = ["1/1": BackupManifest.Object(size: 3, sha256: "00")]
        let whole = (try? BackupManifest(summary: summary, objects: objects).encoded()) ?? .empty
        return [whole[0..<whole.count - 65], "martlet backup index 1\n1 1/1\n"]
    }

    /// The input is a manifest or an index.
    ///
    /// It gets a valid checksum, without which nothing is parsed.
    private static func manifest(_ input: ByteSlice, _ run: FuzzRun) {
        let bytes = input.withChecksumLine
        if let index = BackupIndex(decoding: bytes) {
            run.expect(BackupIndex(decoding: index.encoded) == index, "an index came back changed")
        }
        guard let manifest = try? BackupManifest(decoding: bytes, id: "1") else { return }
        run.expect(
            (try? BackupManifest(decoding: manifest.encoded(), id: "1"))?.summary
                == manifest.summary,
            "\(manifest) came back changed"
        )
    }

    private static func cutSamples() -> [ByteSlice] {
        let group = GroupID(70)
        let steps: [CutRequest.Step] = [
            .renew, .hold(milliseconds: 500), .release, .describe(group, .cacheRules),
            .read(group, block: 0, committed: ["id"]), .discard([group]), .close,
        ]
        let responses: [CutRequest.Response] = [.done("block"), .pending, .failed("lost")]
        let calls: [PeerCall<CutRequest>] =
            steps.map { .request(id: 7, CutRequest(token: 9, step: $0)) }
            + responses.map { .response(id: 7, $0) }
        return calls.map(\.encoded)
    }
}
