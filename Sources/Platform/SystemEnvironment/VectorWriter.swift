internal import Glibc
internal import MartletCPosix
internal import MartletHost
internal import MartletModel

/// Writes many slices with few calls: `pwritev` in portions, going on after short writes.
struct VectorWriter {
    private let file: OpenFile
    private var offset: Int

    init(file: OpenFile, offset: Int) {
        self.file = file
        self.offset = offset
    }

    mutating func write(_ slices: [ByteSlice]) throws(FileError) {
        var next = 0
        while next < slices.count {
            let portion = slices[next..<min(next + SystemLimits.vectorsPerWriteMax, slices.count)]
            var vectors: [iovec] = []
            vectors.reserveCapacity(portion.count)
            try gather(portion, into: &vectors).get()
            next += portion.count
        }
    }

    /// Holds each slice's bytes while those behind it are added, then writes them all.
    private mutating func gather(
        _ slices: ArraySlice<ByteSlice>,
        into vectors: inout [iovec]
    ) -> Result<Void, FileError> {
        guard let first = slices.first else {
            return Result { () throws(FileError) in try writeAll(&vectors) }
        }
        return first.withUnsafeBytes { bytes in
            if bytes.count > 0 {
                vectors.append(
                    iovec(
                        iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress),
                        iov_len: bytes.count
                    )
                )
            }
            return gather(slices.dropFirst(), into: &vectors)
        }
    }

    private mutating func writeAll(_ vectors: inout [iovec]) throws(FileError) {
        var first = 0
        while first < vectors.count {
            let written = try file.writeSome(of: vectors[first...], at: offset)
            offset += written
            first = Self.skip(written, in: &vectors, from: first)
        }
    }

    /// Leaves out what was written; the first vector may be left in part.
    private static func skip(_ count: Int, in vectors: inout [iovec], from start: Int) -> Int {
        var left = count
        var first = start
        while first < vectors.count, left >= vectors[first].iov_len {
            left -= vectors[first].iov_len
            first += 1
        }
        if left > 0 {
            vectors[first].iov_base = vectors[first].iov_base.map { $0 + left }
            vectors[first].iov_len -= left
        }
        return first
    }
}
