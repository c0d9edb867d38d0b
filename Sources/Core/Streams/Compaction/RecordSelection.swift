internal import MartletModel

/// The records of one batch that are kept, as runs of bytes, since a batch can have millions.
struct RecordSelection {
    private let payload: ByteSlice
    private var runs: [Range<Int>] = []
    private var keptCount: Int32 = 0
    private var totalCount: Int32 = 0
    private var maxTimestamp = Int64.min
    private var last: (timestamp: Int64, bytes: Range<Int>)?

    init(of payload: ByteSlice) { self.payload = payload }

    var omitsRecords: Bool { keptCount < totalCount }

    /// A copy of the kept records; nil if there are none.
    var kept: KeptRecords? {
        guard keptCount > 0 else { return nil }
        var writer = ByteWriter(capacity: runs.reduce(0) { $0 + $1.count })
        for run in runs { writer.slice(payload[run]) }
        return KeptRecords(payload: writer.slice, count: keptCount, maxTimestamp: maxTimestamp)
    }

    /// Takes the batch's next record, which occupies `bytes` of the payload.
    mutating func add(_ record: Record, at bytes: Range<Int>, isKept: Bool) {
        totalCount += 1
        last = (record.timestamp, bytes)
        if isKept { keep(bytes, timestamp: record.timestamp) }
    }

    mutating func keepLastIfEmpty() {
        if keptCount == 0, let last { keep(last.bytes, timestamp: last.timestamp) }
    }

    private mutating func keep(_ bytes: Range<Int>, timestamp: Int64) {
        keptCount += 1
        maxTimestamp = max(maxTimestamp, timestamp)
        if let run = runs.last, run.upperBound == bytes.lowerBound {
            runs[runs.count - 1] = run.lowerBound..<bytes.upperBound
        } else {
            runs.append(bytes)
        }
    }
}
