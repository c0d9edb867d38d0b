public import MartletModel

/// What a batch may do with keys that its requests do not name, and which of them are in its home.
///
/// The receiving node derives it from the ACLs and the prefix rules, so that a home needs neither.
public struct Reach: Sendable, Equatable {
    public struct Rights: OptionSet, Sendable {
        public let rawValue: UInt8

        public init(rawValue: UInt8) { self.rawValue = rawValue }
        public init(_ access: Command.Access) { rawValue = access.rawValue }

        public static var list: Rights { Rights(rawValue: 4) }

        /// The key has the batch's home in database 0, or in the others; only 0 has backed prefixes.
        public static func home(in database: UInt8) -> Rights {
            Rights(rawValue: database == 0 ? 8 : 16)
        }
        static var all: Rights { Rights(rawValue: 31) }
    }

    private struct Entry: Equatable {
        let name: ByteSlice
        let isPrefix: Bool
        let rights: Rights
    }

    public static let all = Reach(under: [.empty], spansSlots: true)

    /// False if the keys must have the hash slot of the declared ones.
    private(set) var spansSlots = false

    /// The last one that covers a key decides.
    private var entries: [Entry] = []

    public init() {}

    /// `rights` may change only at these prefixes and keys.
    public init(
        prefixes: [ByteSlice],
        keys: [ByteSlice],
        spansSlots: Bool,
        rights: (ByteSlice) -> Rights
    ) {
        self.spansSlots = spansSlots
        for name in Set(prefixes + [.empty]).sorted() {
            // No rule's name has this byte, because it is not UTF-8.
            let own = rights(ByteSlice(name.array + [0xff]))
            if own != self.rights(on: name) {
                entries.append(Entry(name: name, isPrefix: true, rights: own))
            }
        }
        for name in Set(keys).sorted() where rights(name) != self.rights(on: name) {
            entries.append(Entry(name: name, isPrefix: false, rights: rights(name)))
        }
    }

    init(under prefixes: [ByteSlice], spansSlots: Bool) {
        self.spansSlots = spansSlots
        entries = prefixes.map { Entry(name: $0, isPrefix: true, rights: .all) }
    }

    func rights(on key: ByteSlice) -> Rights {
        entries.last { $0.isPrefix ? key.hasPrefix($0.name) : key == $0.name }?.rights ?? []
    }

    /// Whether the home has every key that begins with `prefix`.
    func includesAllKeys(under prefix: ByteSlice, in database: UInt8) -> Bool {
        let home = Rights.home(in: database)
        return spansSlots && rights(on: prefix).contains(home)
            && entries.allSatisfy { $0.rights.contains(home) || !$0.name.hasPrefix(prefix) }
    }

    init(from reader: inout ByteReader) throws(DecodeError) {
        spansSlots = try reader.byte() != 0
        for _ in 0..<(try reader.varint()) {
            let (name, flags) = try (reader.lengthPrefixed(), reader.byte())
            entries.append(
                Entry(
                    name: name,
                    isPrefix: flags & 0x80 != 0,
                    rights: Rights(rawValue: flags & 0x7f)
                )
            )
        }
    }

    func write(to writer: inout ByteWriter) {
        writer.byte(spansSlots ? 1 : 0)
        writer.varint(UInt64(entries.count))
        for entry in entries {
            writer.lengthPrefixed(entry.name)
            writer.byte(entry.rights.rawValue | (entry.isPrefix ? 0x80 : 0))
        }
    }
}
