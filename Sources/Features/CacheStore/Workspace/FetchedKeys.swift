internal import MartletBytes
internal import MartletRESPWire

/// What a coordinator has learned about a unit's keys, and what its next run needs to know.
final class FetchedKeys {
    /// A volatile key that takes more memory than this is copied only if it has to be.
    private static let smallBytesMax: ByteSlice = "16384"

    /// About what it takes to keep track of a key.
    private static let keyOverheadBytes = 128

    /// Each need includes those before it.
    enum Need: Comparable {
        case presence
        case copyIfSmall
        case copy
    }

    enum Knowledge {
        case absent
        case present
        case large(LargeKey)

        /// The reply of `exportkey`.
        case copy(ByteSlice)
    }

    /// How many keys the unit may use.
    let countMax: Int
    private let context: any CoordinatorContext
    private var known: [CacheKey: Knowledge] = [:]
    private(set) var wanted: [CacheKey: Need] = [:]

    /// The keys of `wanted` in the order in which they were first wanted.
    private var wantedKeys: [CacheKey] = []
    private(set) var largeKeys: [CacheKey: LargeKey] = [:]

    /// Checks that the backed keys are as they were when they were copied.
    private(set) var guards: [Operation] = []

    /// The number of known and wanted keys, and their size with their copies.
    private(set) var count = 0
    private var byteCount = 0

    init(countMax: Int, in context: any CoordinatorContext) {
        self.countMax = countMax
        self.context = context
    }

    var heldBytes: Int { largeKeys.values.reduce(byteCount) { $0 + $1.heldBytes } }

    subscript(key: CacheKey) -> Knowledge? { known[key] }

    /// Takes a key that is not known well enough for the need.
    func want(_ key: CacheKey, _ need: Need) {
        if let index = wanted.index(forKey: key) {
            return wanted.values[index] = max(need, wanted.values[index])
        }
        wanted[key] = need
        wantedKeys.append(key)
        guard known[key] == nil else { return }
        count += 1
        byteCount += key.bytes.count + Self.keyOverheadBytes
    }

    /// A record that knows nothing, and wants the same keys.
    func withoutKnowledge() -> FetchedKeys {
        let fresh = FetchedKeys(countMax: countMax, in: context)
        for key in wantedKeys { fresh.want(key, wanted[key] ?? .copy) }
        return fresh
    }

    /// The operations whose replies the next run needs.
    func wantedReads() -> [Operation] {
        var reads: [Operation] = []
        for (key, large) in largeKeys.sorted(by: { $0.key.precedes($1.key) })
        where large.needsRehearsal && wanted[key] == nil {
            let rehearsal = Operation(.rehearsekey, key, large.rehearsal)
            reads.append(large.isCheaperToCopy ? Operation(.exportkey, key) : rehearsal)
        }
        defer { (wanted, wantedKeys) = ([:], []) }
        for key in wantedKeys {
            let need = wanted[key]
            if context.site(of: key).prefix != nil {
                reads += [Operation(.keyversion, key), Operation(.exportkey, key)]
            } else if need == .presence {
                reads.append(Operation(.exists, key))
            } else if need == .copyIfSmall {
                reads.append(Operation(.exportkey, key, Self.smallBytesMax))
            } else {
                reads.append(Operation(.exportkey, key))
            }
        }
        return reads
    }

    /// Takes the reply to one of `wantedReads`, and returns false if the unit cannot proceed with it.
    func add(_ reply: Reply, to command: Command, on key: CacheKey) -> Bool {
        switch (command, reply) {
        case (.keyversion, _):
            guards.append(Operation(.checkversion, key, ByteSlice(String(reply.integer ?? 0))))
        case (.exists, .integer(1)): known[key] = .present
        case (.rehearsekey, .array(let elements)): return largeKeys[key]?.receive(elements) == true
        case (.exportkey, .integer(let size)):
            let large = LargeKey(byteCount: Int(clamping: size))
            (known[key], largeKeys[key]) = (.large(large), large)
        case (.exportkey, .bulk(let copy)):
            (known[key], largeKeys[key]) = (.copy(copy), nil)
            byteCount += copy.count
        default: (known[key], largeKeys[key]) = (.absent, nil)
        }
        return true
    }
}
