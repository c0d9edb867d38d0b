import MartletFormats
import MartletModel

let rdbTargets: [FuzzTarget] = [
    // Compression expands 88 times, and then a number of two bytes becomes an array in a list's slice.
    FuzzTarget("rdb-file", bytesPerByte: 8_192, samples: { [rdbSample] }) { input, run in
        let whole: ReadFile = run.decoding { ReadFile(input, inChunksOf: input.count) }
        run.expect(
            whole == ReadFile(input, inChunksOf: 1),
            "the keys depend on how the bytes are divided"
        )
        for piece in whole.pieces where piece.isFirst && piece.isLast && !piece.contents.isEmpty {
            let payload: ByteSlice = piece.contents.dump(keepsActiveTimes: true)
            let limits = RDBLimits(bytes: .max, elements: .max)
            let restored: KeyContents? = try? KeyContents(dump: payload, limits: limits)
            run.expect(restored == piece.contents, "a value changes when it is dumped and restored")
        }
    }
]

/// The encodings that no server wrote for the corpus: a zipmap, a ziplist as a list, and scores as text.
private var rdbSample: ByteSlice {
    var file = Array("REDIS0003".utf8)
    file += [9, 1, 104, 8, 1, 1, 102, 1, 1, 118, 0, 255]
    file += [10, 1, 108, 16, 16, 0, 0, 0, 13, 0, 0, 0, 2, 0, 0, 1, 97, 3, 243, 255]
    file += [253, 0, 0, 0, 127, 3, 1, 122, 2, 1, 97, 3, 49, 46, 53, 1, 98, 254]
    return ByteSlice(file + [255])
}

private struct ReadFile: Equatable {
    var pieces: [RDBReader.Piece] = []
    var failure: RDBError?

    init(_ bytes: ByteSlice, inChunksOf size: Int) {
        var offset: Int = 0
        var reader = RDBReader(
            limits: RDBLimits(bytes: 1 << 16, elements: 1 << 12),
            pieceSize: RDBLimits(bytes: 1 << 10, elements: 32)
        ) {
            defer { offset = min(bytes.count, offset + size) }
            return bytes[offset..<min(bytes.count, offset + size)]
        }
        do throws(RDBError) {
            while let piece = try reader.next() { pieces.append(piece) }
        } catch {
            failure = error
        }
    }
}
