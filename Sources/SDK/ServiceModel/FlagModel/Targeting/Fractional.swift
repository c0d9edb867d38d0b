/// flagd's `fractional` operator, which assigns a value to a weighted bucket by its MurmurHash3.
enum Fractional {
    /// What is hashed; flagd's test suite numbers its revisions of the operator like this.
    enum Hashing: String, Sendable {
        /// The UTF-8 of a string, by default the flag's key followed by the targeting key.
        case v2

        /// The deterministic CBOR of any value, by default `[flagKey, targetingKey]`.
        case v3
    }

    static let totalWeightMax = Int64(Int32.max)

    /// Returns the selected bucket's variant, or null if there is nothing to hash or a bucket is invalid.
    static func select(
        _ arguments: [FlagValue],
        flagKey: String,
        targetingKey: String,
        hashing: Hashing
    ) -> FlagValue {
        let explicit = arguments[0].array == nil ? arguments[0] : nil
        guard
            let input = input(
                explicit,
                flagKey: flagKey,
                targetingKey: targetingKey,
                hashing: hashing
            )
        else { return .null }
        var buckets: [(variant: FlagValue, end: Int64)] = []
        var total: Int64 = 0
        for argument in arguments.dropFirst(explicit == nil ? 0 : 1) {
            guard let parts = argument.array, (1...2).contains(parts.count),
                let weight = parts.count == 2 ? parts[1].wholeNumber : 1,
                weight <= totalWeightMax - total
            else { return .null }
            // A weight that is computed from the time is negative before its rollout starts.
            total += max(0, weight)
            buckets.append((parts[0], total))
        }
        let point = (Int64(murmur3(input)) * total) >> 32
        return buckets.first { point < $0.end }?.variant ?? .null
    }

    private static func input(
        _ explicit: FlagValue?,
        flagKey: String,
        targetingKey: String,
        hashing: Hashing
    ) -> [UInt8]? {
        switch (hashing, explicit) {
        case (.v2, nil), (.v2, .null?):
            targetingKey.isEmpty ? nil : Array((flagKey + targetingKey).utf8)
        case (.v2, let value?): value.string.map { Array($0.utf8) }
        case (.v3, nil):
            targetingKey.isEmpty ? nil : CBOR.encode([.string(flagKey), .string(targetingKey)])
        case (.v3, let value?): value.isNull ? nil : CBOR.encode(value)
        }
    }

    /// MurmurHash3's 32-bit variant, with seed 0.
    static func murmur3(_ bytes: [UInt8]) -> UInt32 {
        func rotated(_ word: UInt32, by count: UInt32) -> UInt32 {
            word << count | word >> (32 - count)
        }
        var hash: UInt32 = 0
        for start in stride(from: 0, to: bytes.count, by: 4) {
            let block = bytes[start..<min(start + 4, bytes.count)]
            let word = block.reversed().reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
            hash ^= rotated(word &* 0xcc9e_2d51, by: 15) &* 0x1b87_3593
            if block.count == 4 { hash = rotated(hash, by: 13) &* 5 &+ 0xe654_6b64 }
        }
        hash ^= UInt32(truncatingIfNeeded: bytes.count)
        hash = (hash ^ (hash >> 16)) &* 0x85eb_ca6b
        hash = (hash ^ (hash >> 13)) &* 0xc2b2_ae35
        return hash ^ (hash >> 16)
    }
}
