import MartletCheckers
import MartletEnvironment
import MartletModel
import MartletStorage

/// The frames of encrypted files, and keyrings.
extension FuzzTarget {
    static let encryptionTargets = [
        FuzzTarget(
            "encrypted-file",
            samples: { [ByteSlice([1, 0, 1, 0, 3, 1, 2, 3])] },
            encryptedFile
        ),
        FuzzTarget("keyring", samples: { [ByteSlice([UInt8](1...36))] }) { input, run in
            guard let keyring = run.decoding({ Keyring(decoding: input.array) }) else { return }
            run.expect(keyring.encoded == input.array, "encoded differently")
        },
    ]

    private static let plaintext = ByteSlice((0..<140_000).map { UInt8($0 % 251) })

    /// Overwrites parts of a file of three pages; a read may then end early, but is never wrong.
    private static func encryptedFile(_ input: ByteSlice, _ run: FuzzRun) {
        let raw = MemoryDisk()
        let cipher = DataCipher(Keyring(random: FixedRandom()), random: FixedRandom())
        let disk = EncryptedDisk(raw, cipher: cipher, journalFolder: "journal")
        do throws(DiskError) {
            let written = try disk.open("f", .create)
            try disk.write(written, at: 0, [plaintext[0..<64]])
            try disk.write(written, at: 64, [plaintext.dropping(64)])
            var choices = Choices(input)
            let start = choices.number(below: .max) * 3
            while !choices.isAtEnd {
                // Frame headers are near the start of a page.
                let offset = Int(choices.byte() % 3) * 64_000 + Int(choices.byte())
                raw.overwrite("f", at: offset, with: choices.shortSlice())
            }
            let file = try disk.open("f", .readWrite)
            let read = ByteSlice(try disk.read(file, at: start, count: 70_000))
            run.expect(read == plaintext.dropping(start)[0..<read.count], "read other bytes")
            run.expect(try disk.size(of: file) >= plaintext.count, "the file shrank")
            try disk.write(file, at: plaintext.count, ["end"])
        } catch {
            run.expect(false, "a healthy disk, and \(error)")
        }
    }
}

/// Keeps the fuzzer's runs reproducible.
private final class FixedRandom: RandomSource, Sendable {
    func next() -> UInt64 { 7 }
}
