import Foundation
import MartletEnvironment
import MartletModel
import MartletStorage
import Synchronization

@testable import MartletSimulation

/// Reproducible randomness for keys and nonces.
final class SeededRandom: RandomSource, Sendable {
    private let generator: Mutex<SeededGenerator>

    init(_ seed: UInt64) { generator = Mutex(SeededGenerator(seed: seed, subsystem: "cipher")) }

    func next() -> UInt64 { generator.withLock { $0.next() } }
}

/// A simulated disk with the worst power failures, and the keys of the node that uses it.
final class Rig {
    static let canary = [UInt8]("canary-canary-canary".utf8)

    let raw: SimulatedDisk
    var random: SeededGenerator
    private(set) var cipher: DataCipher
    private(set) var disk: EncryptedDisk<SimulatedDisk>
    private var keyring: Keyring
    private let entropy: SeededRandom

    init(seed: UInt64) {
        raw = SimulatedDisk(
            random: SeededGenerator(seed: seed, subsystem: "disk"),
            powerLoss: PowerLoss(tearsParts: true, leavesGarbage: true)
        )
        random = SeededGenerator(seed: seed, subsystem: "test")
        entropy = SeededRandom(seed)
        keyring = Keyring(random: entropy)
        cipher = DataCipher(keyring, random: entropy)
        disk = EncryptedDisk(raw, cipher: cipher, journalFolder: "journal")
    }

    /// Loses power, and restarts with a new data key.
    func crash() {
        raw.losePower()
        precondition(keyring.rotate(random: entropy), "the keyring is full")
        cipher = DataCipher(keyring, random: entropy)
        disk = EncryptedDisk(raw, cipher: cipher, journalFolder: "journal")
    }

    /// A length that is usually small, and sometimes spans pages and records.
    func length() -> Int { 1 + random.below(random.pick([40, 40, 900, 900, 9_000, 150_000])) }

    /// Bytes that begin with the canary and differ at every offset from those of other calls.
    func payload(_ count: Int) -> [UInt8] {
        var bytes = Self.canary + (0..<31).map { _ in UInt8(truncatingIfNeeded: random.next()) }
        while bytes.count < count { bytes += bytes }
        return Array(bytes.prefix(count))
    }

    func stored(_ path: String) -> [UInt8] { raw.file(at: path)?.content ?? [] }

    /// The files in which the canary is readable.
    var leaks: [String] {
        raw.files.map(\.path).filter { path in
            let bytes = stored(path)
            return Data(bytes).range(of: Data(Self.canary)) != nil
        }
    }
}
