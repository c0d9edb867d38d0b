internal import MartletModel

/// Reads a list of slices as one sequence of bytes.
struct SliceReader {
    private var slices: ArraySlice<ByteSlice>

    /// The bytes of the first slice that have been taken.
    private var position = 0
    private(set) var remaining: Int

    init(_ slices: [ByteSlice]) {
        self.slices = slices[...]
        remaining = slices.reduce(0) { $0 + $1.count }
    }

    /// Returns the next `limit` bytes, or all that remain; they are copied only if they span slices.
    mutating func take(upTo limit: Int) -> ByteSlice {
        let count = min(limit, remaining)
        remaining -= count
        if let slice = slices.first, position + count <= slice.count {
            position += count
            return slice[position - count..<position]
        }
        var writer = ByteWriter(capacity: count)
        while writer.count < count, let slice = slices.first {
            let end = min(slice.count, position + count - writer.count)
            writer.slice(slice[position..<end])
            position = end
            if end == slice.count {
                slices.removeFirst()
                position = 0
            }
        }
        return writer.slice
    }
}
