internal import MartletFormats
internal import MartletModel

/// The elements of a list, each in an allocation of its own.
final class ValueList: ElementList {
    private static let objectBytes = 64

    private var values = RankTree<[UInt8]>()
    private var valueBytes = 0
    var undoLog: UndoLog?

    var count: Int { values.count }

    var byteCount: Int { Self.objectBytes + valueBytes + values.byteCount }

    subscript(index: Int) -> ByteSlice { ByteSlice(values[index]) }

    subscript(indices: Range<Int>) -> [ByteSlice] { values[indices].map { ByteSlice($0) } }

    func insert(_ value: ByteSlice, at index: Int) {
        var bytes: [UInt8] = []
        bytes.append(slice: value)
        valueBytes += bytes.heapBytes
        values.insert(bytes, at: index)
        undoLog?.record(keeping: 0) { self.remove(at: index) }
    }

    func remove(at index: Int) {
        let former = values.remove(at: index)
        valueBytes -= former.heapBytes
        undoLog?.record(keeping: former.count) { self.insert(ByteSlice(former), at: index) }
    }

    func remove(_ indices: Range<Int>) { for index in indices.reversed() { remove(at: index) } }
}
