internal import FoundationEssentials
internal import MartletCryptography
internal import MartletEnvironment
public import MartletHost
public import MartletModel

/// What can be known about a backup without its key.
public struct BackupSummary: Codable, Sendable, Equatable {
    static let newestFormat = 3

    var format = newestFormat

    /// The UTC time and a random suffix, such as `20270131-020000-9f3c01d2`.
    public var id: String

    /// The ID of the cluster that took the backup, in hexadecimal.
    public var cluster: String

    /// That cluster's random identity; nil if it had none yet.
    public var identity: String?

    /// When the backup began, in milliseconds since 1970.
    public var created: Int64

    /// Whether the schedule took it; retention deletes no others.
    public var isScheduled: Bool
    public var key: WrappedKey?
    public internal(set) var tenants = 0
    public internal(set) var keyspaces = 0
    public internal(set) var topics = 0

    /// The number of topics, keyspaces and cuts that it leaves out; nil if there are none.
    public internal(set) var omitted: Int?

    /// The first Raft group of each of those that could not be read, which identifies it without its name.
    ///
    /// The control group stands for a tenant's cut.
    public internal(set) var unavailable: [UInt64]?

    /// The size of all its objects, and of those that no earlier backup had.
    public internal(set) var bytes = 0
    public internal(set) var uploadedBytes = 0

    /// The name of the object that holds the `BackupCatalog`.
    var catalog = ""

    public init(cluster: String, identity: String? = nil, created: Int64, isScheduled: Bool) {
        let time = Date(timeIntervalSince1970: Double(created / 1_000)).formatted(.iso8601)
        let digits = time.filter(\.isNumber)
        let suffix = String(Runtime.random(in: UInt64(1) << 32..<2 << 32), radix: 16).dropFirst()
        id = "\(digits.prefix(8))-\(digits.dropFirst(8))-\(suffix)"
        self.cluster = cluster
        self.identity = identity
        self.created = created
        self.isScheduled = isScheduled
    }

    /// Whether `text` can be an ID, and so is safe as part of an object's key.
    public static func isValidID(_ text: some StringProtocol) -> Bool {
        (1...64).contains(text.utf8.count)
            && text.utf8.allSatisfy("0123456789abcdef-".utf8.contains)
    }
}

/// The object that makes a backup exist: it is written last, and has the checksum of every other.
///
/// It is text: the summary as one line of JSON, a line `NAME SIZE SHA256` for each object, and a line
/// with the SHA-256 of all the lines before it.
public struct BackupManifest: Sendable, Equatable {
    /// A stored object; its name is `ID/NUMBER`, with the ID of the backup that uploaded it.
    struct Object: Sendable, Equatable {
        var size: Int
        var sha256: String
    }

    private static let newline = UInt8(ascii: "\n")

    public var summary: BackupSummary
    var objects: [String: Object] = [:]

    public var objectCount: Int { objects.count }

    public func encoded() throws -> ByteSlice {
        var bytes = try BackupJSON.encode(summary).array + [Self.newline]
        for (name, object) in objects.sorted(by: { $0.key < $1.key }) {
            bytes += "\(name) \(object.size) \(object.sha256)\n".utf8
        }
        return ByteSlice(bytes).withChecksumLine
    }
}

extension BackupManifest {
    /// Checks and decodes the manifest that is stored under `id`.
    public init(decoding bytes: ByteSlice, id: String) throws(CLIError) {
        struct Version: Decodable { var format: Int }
        guard let body = bytes.withoutChecksumLine else {
            throw .damagedBackup(id, "its manifest is truncated or modified")
        }
        let lines = body.array.split(separator: Self.newline)
        let head = ByteSlice(Array(lines.first ?? []))
        if let format = BackupJSON.decode(Version.self, from: head)?.format,
            format > BackupSummary.newestFormat
        {
            throw CLIError(
                failure: "backup \(id) has format \(format)",
                cause: "this version reads formats up to \(BackupSummary.newestFormat)",
                fix: "use the version of Martlet that took it, or a later one"
            )
        }
        let invalid = CLIError.damagedBackup(id, "its manifest is invalid, or is another backup's")
        guard let summary = BackupJSON.decode(BackupSummary.self, from: head), summary.id == id,
            lines.count <= BackupLimits.objectsMax + 1
        else { throw invalid }
        self.init(summary: summary)
        for line in lines.dropFirst() {
            let fields = line.split(separator: UInt8(ascii: " ")).map {
                String(decoding: $0, as: UTF8.self)
            }
            guard fields.count == 3, Self.isValidName(fields[0]), let size = Int(fields[1]),
                (0...BackupLimits.objectBytesMax).contains(size)
            else { throw invalid }
            objects[fields[0]] = Object(size: size, sha256: fields[2])
        }
        guard objects[summary.catalog] != nil else { throw invalid }
    }

    static func isValidName(_ name: String) -> Bool {
        let parts = name.split(separator: "/", omittingEmptySubsequences: false)
        return parts.count == 2 && parts.allSatisfy(BackupSummary.isValidID)
    }
}

extension ByteSlice {
    /// The SHA-256 in hexadecimal.
    public var sha256Text: String {
        let digits = Array("0123456789abcdef".utf8)
        let text = SHA256.of(self).array.flatMap { [digits[Int($0 >> 4)], digits[Int($0 & 15)]] }
        return String(decoding: text, as: UTF8.self)
    }

    /// These bytes, followed by a line with their SHA-256.
    var withChecksumLine: ByteSlice { ByteSlice(array + [UInt8]((sha256Text + "\n").utf8)) }

    /// The reverse of `withChecksumLine`; nil if the checksum is wrong.
    var withoutChecksumLine: ByteSlice? {
        let body = self[0..<Swift.max(0, count - (2 * SHA256.byteCount + 1))]
        return self[body.count..<count] == ByteSlice(body.sha256Text + "\n") ? body : nil
    }
}

/// The JSON of manifests and catalogs: one line, with sorted keys.
enum BackupJSON {
    static func encode(_ value: some Encodable) throws -> ByteSlice {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return ByteSlice([UInt8](try encoder.encode(value)))
    }

    static func decode<Value: Decodable>(_ type: Value.Type, from bytes: ByteSlice) -> Value? {
        try? BoundedDecoder().decode(type, from: bytes.array)
    }
}
