internal import Crypto
internal import FoundationEssentials
public import MartletEnvironment
internal import MartletModel

/// Seals and opens records with AES-256-GCM under the keys of a keyring.
///
///     record   key ID: UInt32 · salt: 12 bytes · nonce: 12 bytes · ciphertext · tag: 16 bytes
///
/// The salt and the nonce are random, and the record's key is derived from the data key and the salt
/// with HKDF-SHA256. A key and nonce pair thus has 192 random bits and depends on no counter or file
/// offset that a crash, a truncation or a restored disk image could rewind.
public final class DataCipher: Sendable {
    static let overheadBytes = 4 + saltBytes + nonceBytes + tagBytes
    private static let saltBytes = 12
    private static let nonceBytes = 12
    private static let tagBytes = 16
    private static let derivationLabel = [UInt8]("martlet record key 1".utf8)

    private let keys: [UInt32: SymmetricKey]
    private let activeID: UInt32
    private let activeKey: SymmetricKey
    private let random: any RandomSource & Sendable

    /// Outside tests, `random` must be cryptographically secure.
    public init(_ keyring: Keyring, random: any RandomSource & Sendable) {
        keys = Dictionary(
            uniqueKeysWithValues: keyring.keys.map { ($0.id, SymmetricKey(data: $0.secret.array)) }
        )
        activeID = keyring.active.id
        activeKey = SymmetricKey(data: keyring.active.secret.array)
        self.random = random
    }

    func randomBytes(_ count: Int) -> [UInt8] {
        var writer = ByteWriter(capacity: count + 8)
        while writer.count < count { writer.integer(random.next()) }
        return Array(writer.bytes.prefix(count))
    }

    /// Returns `header` followed by the record, which can be opened only with the same `context`.
    func sealRecord(
        _ plaintext: ByteSlice,
        context: [UInt8],
        after header: [UInt8] = []
    ) -> [UInt8] {
        let fresh = randomBytes(Self.saltBytes + Self.nonceBytes)
        let salt = fresh[..<Self.saltBytes]
        var record: [UInt8] = []
        record.reserveCapacity(header.count + Self.overheadBytes + plaintext.count)
        record += header
        for shift in stride(from: 0, to: 32, by: 8) {
            record.append(UInt8(truncatingIfNeeded: activeID >> shift))
        }
        record += fresh
        do {
            let key = Self.recordKey(activeKey, salt: salt)
            let nonce = try AES.GCM.Nonce(data: fresh[Self.saltBytes...])
            let box = try plaintext.withUnsafeBytes {
                try AES.GCM.seal($0, using: key, nonce: nonce, authenticating: context)
            }
            record.append(contentsOf: box.ciphertext)
            record.append(contentsOf: box.tag)
        } catch {
            preconditionFailure("AES-GCM failed with a valid key and nonce: \(error)")
        }
        return record
    }

    /// Returns nil if the record or the context was changed, or if its key is not in the keyring.
    func openRecord(_ record: ByteSlice, context: [UInt8]) -> Data? {
        guard record.count >= Self.overheadBytes else { return nil }
        let head = record[0..<4 + Self.saltBytes].array
        let id = head.prefix(4).reversed().reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        let rest = record[head.count..<record.count]
        guard let dataKey = keys[id],
            let box = try? rest.withUnsafeBytes({ try AES.GCM.SealedBox(combined: $0) })
        else { return nil }
        let key = Self.recordKey(dataKey, salt: head.dropFirst(4))
        return try? AES.GCM.open(box, using: key, authenticating: context)
    }

    private static func recordKey(_ dataKey: SymmetricKey, salt: ArraySlice<UInt8>) -> SymmetricKey
    {
        let info: [UInt8] = derivationLabel + salt
        return HKDF<SHA256>.expand(
            pseudoRandomKey: dataKey,
            info: info,
            outputByteCount: Keyring.keyBytes
        )
    }
}
