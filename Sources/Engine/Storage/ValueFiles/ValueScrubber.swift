public import MartletEnvironment
public import MartletModel

/// Verifies the files that the newest snapshots list, a few blocks at a time; it pins none.
public struct ValueScrubber<Storage: Disk> {
    private let store: ValueStore<Storage>
    private let reader: ValueReader<Storage>

    /// The stack of files that remain in this pass, and the progress in the top one.
    private var targets: [(group: GroupID, number: UInt64)] = []
    private var nextBlock = 0
    private var failedReads = 0

    public init(_ store: ValueStore<Storage>) {
        self.store = store
        reader = ValueReader(on: store.disk, in: store.directory)
    }

    public var isPassDone: Bool { targets.isEmpty }

    public mutating func begin(_ groups: [GroupID]) {
        targets = groups.flatMap { group in
            store.manifest(of: group)?.files.map { (group, $0.number) } ?? []
        }
        targets.reverse()
        (nextBlock, failedReads) = (0, 0)
    }

    /// Reads until the report has `byteCount` bytes or a finding.
    public mutating func advance(_ report: inout ScrubReport, byteCount: Int) {
        while report.hasRoom(within: byteCount), let (group, number) = targets.last {
            if let file = store.manifest(of: group)?.files.first(where: { $0.number == number }) {
                do throws(StorageError) {
                    while nextBlock < file.blockCount {
                        guard report.hasRoom(within: byteCount) else { return }
                        let bytesMax = store.settings.blockBytes
                        let blocks = file.blocks(from: nextBlock, bytesMax: bytesMax)
                        report.byteCount += try reader.verify(blocks, of: file, group: group)
                        (nextBlock, failedReads) = (nextBlock + blocks.count, 0)
                    }
                    try reader.verifyDirectory(of: file, group: group)
                } catch .failed where failedReads < ValueFileLimits.failedReadsRepeatedMax {
                    failedReads += 1
                    return
                } catch {
                    report.finding = .valueFile(group, number: number, error)
                }
                report.fileCount += 1
            }
            targets.removeLast()
            (nextBlock, failedReads) = (0, 0)
        }
    }
}
