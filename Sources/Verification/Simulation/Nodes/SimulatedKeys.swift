internal import MartletEnvironment
internal import MartletModel
internal import MartletStorage
internal import Synchronization

/// The data keys of one node, which outlast its processes.
struct SimulatedKeys {
    private final class Source: RandomSource, Sendable {
        private let generator: Mutex<SeededGenerator>

        init(_ generator: SeededGenerator) { self.generator = Mutex(generator) }

        func next() -> UInt64 { generator.withLock { $0.next() } }
    }

    private(set) var keyring: Keyring
    private(set) var cipher: DataCipher
    private let random: Source
    private let wrapping: Source

    init(seed: UInt64, node index: Int) {
        random = Source(SeededGenerator(seed: seed, subsystem: "keys", number: index))
        wrapping = Source(SeededGenerator(seed: seed, subsystem: "wrapping keys", number: index))
        keyring = Keyring(random: random)
        cipher = DataCipher(keyring, random: random)
    }

    /// Adds a key in a third of the calls, and returns whether it did; the node must be down.
    mutating func considerRotation() -> Bool {
        guard random.next().isMultiple(of: 3), keyring.rotate(random: random) else { return false }
        // The files of earlier processes must open with the keys as a start reads them.
        let key = LocalWrappingKey(secret: wrapping.bytes(32).array)
        guard let key, let bytes = key.unwrap(key.wrap(keyring.encoded, random: wrapping)),
            let stored = Keyring(decoding: bytes)
        else { preconditionFailure("a wrapped keyring must open with its key") }
        cipher = DataCipher(stored, random: random)
        return true
    }
}

typealias GroupsDisk = SplicedDisk<EncryptedDisk<SimulatedDisk>>

extension SimulatedNode {
    /// The disk on which a shard keeps its snapshots and segments.
    func groupsDisk(on volume: SimulatedVolume, ledger: ExtentLedger? = nil) -> GroupsDisk {
        let files = EncryptedDisk(volume.disk, cipher: keys?.cipher, journalFolder: "journal")
        return SplicedDisk(files, journalFolder: "journal", cipher: keys?.cipher, ledger: ledger)
    }
}
