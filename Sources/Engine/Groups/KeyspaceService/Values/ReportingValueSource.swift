internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage
internal import Synchronization

/// What a reader on another thread tells its keyspace's machine.
enum ReadReport: Sendable {
    case loaded(ValueHandle, ByteSlice)
    case failed(ValueHandle)

    /// The reader still needs the files that it pins.
    case progressed
}

/// The number of values that the readers of one shard have read.
final class ReadCount: Sendable {
    private let count = Atomic<UInt64>(0)

    var value: UInt64 { count.load(ordering: .relaxed) }

    func increment() { count.add(1, ordering: .relaxed) }
}

/// Makes sources that pin one set of a replica's files; any thread may use it.
struct ValueSourceFactory: Sendable {
    /// The share of the cache that one reader may fill, so that a scan does not displace all hot values.
    private static let cacheShareOfReader = 16

    let group: GroupID
    let files: ValueManifest

    /// Changes whenever `files` does.
    let filesVersion: Int
    let open: ValueEnvironment.Opener
    let settings: ValueSettings
    let reads: ReadCount
    let report: @Sendable (ReadReport) -> Void

    func makeSource(bytesMax: Int, admits: Bool, lost: Set<ValueHandle> = []) -> any ValueSource {
        ReportingValueSource(
            open(group, files),
            bytesMax: bytesMax,
            admittedBytesMax: admits ? max(1, settings.cacheBytes / Self.cacheShareOfReader) : 0,
            sortedBytesMax: settings.sortedBytesMax,
            lost: lost,
            reads: reads,
            report: report
        )
    }
}

/// Limits what one copy of a keyspace returns from files, and reports its reads to the shard.
final class ReportingValueSource: ValueSource {
    private static let bytesBetweenReports = 1 << 20

    let sortedBytesMax: Int

    private let files: any ValueSource
    private let bytesMax: Int
    private let admittedBytesMax: Int
    private let lost: Set<ValueHandle>
    private let reads: ReadCount
    private let report: @Sendable (ReadReport) -> Void
    private let byteCount = Atomic(0)
    private let returnedBytes = Atomic(0)

    /// Values are offered to the cache until `admittedBytesMax` have been read.
    init(
        _ files: any ValueSource,
        bytesMax: Int,
        admittedBytesMax: Int,
        sortedBytesMax: Int,
        lost: Set<ValueHandle>,
        reads: ReadCount,
        report: @escaping @Sendable (ReadReport) -> Void
    ) {
        self.files = files
        self.bytesMax = bytesMax
        self.admittedBytesMax = admittedBytesMax
        self.sortedBytesMax = sortedBytesMax
        self.lost = lost
        self.reads = reads
        self.report = report
    }

    func willReturn(byteCount: Int) throws(ValueError) {
        let total = returnedBytes.add(byteCount, ordering: .relaxed).newValue
        guard total <= bytesMax else { throw .tooLarge(bytesMax: bytesMax) }
    }

    func isLost(_ handle: ValueHandle) -> Bool { lost.contains(handle) }

    func value(of handle: ValueHandle) throws(ValueError) -> ByteSlice {
        let (before, after) = byteCount.add(Int(handle.digest.byteCount), ordering: .relaxed)
        let value: ByteSlice
        do throws(ValueError) {
            value = try files.value(of: handle)
        } catch {
            report(.failed(handle))
            throw error
        }
        reads.increment()
        if before < admittedBytesMax { report(.loaded(handle, value)) }
        if before / Self.bytesBetweenReports != after / Self.bytesBetweenReports {
            report(.progressed)
        }
        return value
    }
}
