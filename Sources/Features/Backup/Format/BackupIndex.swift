internal import MartletModel

/// The backups that must exist in a store, so that a listing is never the only evidence.
///
/// It is text: a header line, a line `ID CATALOG` for each backup, and a line with the SHA-256 of
/// all the lines before it. It may lack a backup, because releases before feature level 14 do not
/// maintain it, and because concurrent writers can undo each other's changes.
struct BackupIndex: Equatable {
    private static let header = "martlet backup index 1"

    /// The name of each backup's catalog, which is the one object that it never shares.
    var catalogs: [String: String] = [:]

    /// `catalogs` in the order of the IDs.
    var entries: [(key: String, value: String)] { catalogs.sorted { $0.key < $1.key } }

    init() {}

    /// Returns nil if the bytes are damaged, or have another format.
    init?(decoding bytes: ByteSlice) {
        guard let lines = bytes.withoutChecksumLine?.text.split(separator: "\n"),
            lines.first == Self.header[...]
        else { return nil }
        for line in lines.dropFirst() {
            let fields = line.split(separator: " ").map(String.init)
            guard fields.count == 2, BackupSummary.isValidID(fields[0]),
                BackupManifest.isValidName(fields[1])
            else { return nil }
            catalogs[fields[0]] = fields[1]
        }
    }

    var encoded: ByteSlice {
        var text = Self.header + "\n"
        for (id, catalog) in entries {
            text += "\(id) \(catalog)\n"
        }
        return ByteSlice(text).withChecksumLine
    }
}
