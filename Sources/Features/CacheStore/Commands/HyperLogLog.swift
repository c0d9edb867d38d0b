internal import MartletModel

/// A HyperLogLog of 16,384 registers in the string format of Redis, so that values can move both ways.
///
///     "HYLL" · 0 if dense, 1 if sparse · 3 zeros · cached count: 8 bytes, little-endian · registers
///
/// The count's highest bit marks it as stale. Dense registers have 6 bits each, lowest bit first.
/// Sparse ones are runs whose lengths and values are stored less one: `00llllll` and
/// `01llllll llllllll` are zeros, and `1vvvvvll` repeats a value.
struct HyperLogLog {
    typealias Register = (index: Int, value: UInt8)

    static let registerCount = 1 << indexBits
    private static let indexBits = 14
    private static let headerBytes = 16
    private static let denseBytes = headerBytes + registerCount * 6 / 8
    private static let sparseBytesMax = 3_000
    private static let sparseValueMax: UInt8 = 32
    private static let corrupt = CommandError("INVALIDOBJ Corrupted HLL object detected")

    private(set) var bytes: [UInt8]

    init() { bytes = Self.sparse([]) }

    init(_ string: ByteSlice) throws(CommandError) {
        guard string.count >= Self.headerBytes, string.hasPrefix("HYLL"),
            string[4] == 1 || string[4] == 0 && string.count == Self.denseBytes
        else { throw CommandError("WRONGTYPE Key is not a valid HyperLogLog string value.") }
        guard string.count <= Self.headerBytes + 2 * Self.registerCount else { throw Self.corrupt }
        bytes = string.array
    }

    var isDense: Bool { bytes[4] == 0 }

    var cachedCount: Int? {
        bytes[15] < 0x80 ? bytes[8..<16].reversed().reduce(0) { $0 << 8 | Int($1) } : nil
    }

    mutating func cache(count: Int) {
        for index in 0..<8 { bytes[8 + index] = UInt8(truncatingIfNeeded: count >> (8 * index)) }
    }

    /// The register that an element raises.
    static func register(for element: ByteSlice) -> Register {
        let hash = murmur64(element)
        let zeros = min((hash >> indexBits).trailingZeroBitCount, 64 - indexBits)
        return (Int(hash % UInt64(registerCount)), UInt8(zeros + 1))
    }

    /// Visits the registers that are not zero, in order.
    func forEachRegister(_ body: (Register) -> Void) throws(CommandError) {
        guard !isDense else {
            for index in 0..<Self.registerCount {
                if case let value = self[dense: index], value > 0 { body((index, value)) }
            }
            return
        }
        var (position, index) = (Self.headerBytes, 0)
        while position < bytes.count {
            let code = bytes[position]
            var length = Int(code & (code < 0x80 ? 0x3f : 3))
            if code >> 6 == 1 {
                position += 1
                guard position < bytes.count else { throw Self.corrupt }
                length = length << 8 | Int(bytes[position])
            }
            guard index + length < Self.registerCount else { throw Self.corrupt }
            if code >= 0x80 {
                for index in index...index + length { body((index, (code >> 2 & 0x1f) + 1)) }
            }
            (position, index) = (position + 1, index + length + 1)
        }
        guard index == Self.registerCount else { throw Self.corrupt }
    }

    /// Returns whether any register has risen.
    mutating func raise(
        _ registers: [Register],
        makingDense: Bool = false
    ) throws(CommandError) -> Bool {
        guard !isDense else { return raise(dense: registers) }
        var former: [Register] = []
        try forEachRegister { former.append($0) }
        var merged: [Register] = []
        for register in (former + registers).sorted(by: { $0 < $1 }) {
            if merged.last?.index == register.index { merged.removeLast() }
            merged.append(register)
        }
        guard makingDense || !merged.elementsEqual(former, by: { $0 == $1 }) else { return false }
        let fits = !makingDense && merged.allSatisfy { $0.value <= Self.sparseValueMax }
        if fits { bytes = Self.sparse(merged) }
        if !fits || bytes.count > Self.sparseBytesMax {
            bytes = Self.header(isDense: true)
            bytes += repeatElement(0, count: Self.denseBytes - Self.headerBytes)
            _ = raise(dense: merged)
        }
        return true
    }

    private mutating func raise(dense registers: [Register]) -> Bool {
        var hasRisen = false
        for (index, value) in registers where value > self[dense: index] {
            self[dense: index] = value
            bytes[15] |= 0x80
            hasRisen = true
        }
        return hasRisen
    }

    private subscript(dense index: Int) -> UInt8 {
        get {
            let (position, shift) = (Self.headerBytes + index * 6 / 8, index * 6 % 8)
            let high = shift > 2 ? bytes[position + 1] << (8 - shift) : 0
            return (bytes[position] >> shift | high) & 0x3f
        }
        set {
            let (position, shift) = (Self.headerBytes + index * 6 / 8, index * 6 % 8)
            let flipped = newValue ^ self[dense: index]
            bytes[position] ^= flipped << shift
            if shift > 2 { bytes[position + 1] ^= flipped >> (8 - shift) }
        }
    }

    private static func header(isDense: Bool) -> [UInt8] {
        Array("HYLL".utf8) + [isDense ? 0 : 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0x80]
    }

    private static func sparse(_ registers: [Register]) -> [UInt8] {
        var (bytes, next) = (header(isDense: false), 0)
        func skip(to index: Int) {
            let length = index - next - 1
            if length >= 0x40 { bytes.append(0x40 | UInt8(length >> 8)) }
            if length >= 0 { bytes.append(UInt8(length & 0xff)) }
        }
        for (index, value) in registers {
            let (code, last) = (0x80 | (value - 1) << 2, bytes[bytes.count - 1])
            if index == next, index > 0, (code..<code + 3).contains(last) {
                bytes[bytes.count - 1] += 1
            } else {
                skip(to: index)
                bytes.append(code)
            }
            next = index + 1
        }
        skip(to: registerCount)
        return bytes
    }

    /// Ertl's improved estimator ("New cardinality estimation algorithms for HyperLogLog sketches", 2017).
    static func estimate(_ registers: [UInt8]) -> Int {
        var counts = [Int](repeating: 0, count: 64)
        for value in registers { counts[Int(value)] += 1 }
        guard counts[0] < registerCount else { return 0 }
        let (size, top) = (Double(registerCount), 65 - indexBits)
        var sum = size * tau(1 - Double(counts[top]) / size)
        for count in counts[1..<top].reversed() { sum = (sum + Double(count)) / 2 }
        sum += size * sigma(Double(counts[0]) / size)
        let alpha = 0.721_347_520_444_481_7
        return Int(exactly: (alpha * size * size / sum).rounded()) ?? .max
    }

    private static func sigma(_ share: Double) -> Double {
        var (power, weight, sum) = (share * share, 1.0, share)
        while sum + power * weight != sum {
            (power, weight, sum) = (power * power, 2 * weight, sum + power * weight)
        }
        return sum
    }

    private static func tau(_ share: Double) -> Double {
        guard share > 0 else { return 0 }
        var (root, weight, sum) = (share.squareRoot(), 0.5, 1 - share)
        while case let next = sum - (1 - root) * (1 - root) * weight, next != sum {
            (root, weight, sum) = (root.squareRoot(), weight / 2, next)
        }
        return sum / 3
    }

    /// MurmurHash64A, with the seed of Redis.
    private static func murmur64(_ element: ByteSlice) -> UInt64 {
        let factor: UInt64 = 0xc6a4_a793_5bd1_e995
        func shifted(_ word: UInt64) -> UInt64 { word ^ word >> 47 }
        var hash = 0xadc8_3b19 ^ (UInt64(element.count) &* factor)
        for start in stride(from: 0, to: element.count, by: 8) {
            let range = start..<min(start + 8, element.count)
            let word: UInt64 = range.reversed().reduce(0) { $0 << 8 | UInt64(element[$1]) }
            hash = (hash ^ (range.count == 8 ? shifted(word &* factor) &* factor : word)) &* factor
        }
        return shifted(shifted(hash) &* factor)
    }
}
