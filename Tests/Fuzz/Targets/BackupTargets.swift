import MartletBytes
import MartletController
import MartletModel

@testable import MartletBackup
@testable import MartletCoordinatorService

extension FuzzTarget {
    static let backupTargets: [FuzzTarget] = [
        FuzzTarget("backup-manifest", samples: manifestSamples, manifest),
        FuzzTarget("barrier-note", samples: barrierSamples, barrierNote),
    ]

    private static func manifestSamples() -> [ByteSlice] {
        var summary = BackupSummary(cluster: "c1", created: 0, isScheduled: true)
        (summary.id, summary.catalog) = ("1", "1/1")
        let objects = ["1/1": BackupManifest.Object(size: 3, sha256: "00")]
        let whole = (try? BackupManifest(summary: summary, objects: objects).encoded()) ?? .empty
        return [whole[0..<whole.count - 65]]
    }

    /// The input gets a valid checksum, without which nothing is parsed.
    private static func manifest(_ input: ByteSlice, _ run: FuzzRun) {
        let bytes = ByteSlice(input.array + (input.sha256Text + "\n").utf8)
        guard let manifest = try? BackupManifest(decoding: bytes, id: "1") else { return }
        run.expect(
            (try? BackupManifest(decoding: manifest.encoded(), id: "1"))?.summary
                == manifest.summary,
            "\(manifest) came back changed"
        )
    }

    private static func barrierSamples() -> [ByteSlice] {
        let bodies: [BarrierNote.Body] = [
            .request(.hold(TenantID(3), seconds: 2), token: 9, GroupID(70)),
            .request(.release, token: 9, GroupID(70)),
            .response(CommitStamp(term: Term(4), generation: 5)), .response(nil),
        ]
        return bodies.map { BarrierNote(id: 7, body: $0).encoded }
    }

    private static func barrierNote(_ input: ByteSlice, _ run: FuzzRun) {
        guard let note = run.decoding({ try? BarrierNote(decoding: input) }) else { return }
        run.expect((try? BarrierNote(decoding: note.encoded)) == note, "\(note) came back changed")
    }
}
