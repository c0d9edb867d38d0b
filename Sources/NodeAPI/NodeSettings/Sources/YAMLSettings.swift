internal import MartletFormats

/// Parses a YAML settings file, Martlet's or etcd's.
enum YAMLSettings {
    static func entries(in text: String, path: String) throws(CLIError) -> [FileSource.Entry] {
        let root: YAMLNode
        do {
            root = try YAMLNode.parse(text)
        } catch {
            let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
            // A missing separator is noticed only on the next line.
            let nearby = lines.prefix(error.line).suffix(2)
            throw CLIError(
                failure: "\(path):\(error.line): invalid YAML",
                cause: error.reason,
                fix: fix(near: nearby)
            )
        }
        switch root.content {
        case .null: return []
        case .mapping(let mapping): return try entries(of: mapping, path: path, key: \.self)
        case .scalar, .sequence:
            throw CLIError(
                failure: "\(path):\(root.line): expected settings",
                cause: "each setting is written 'key: value', with a space after the colon",
                fix: "write it like 'name: n1'"
            )
        }
    }

    private static func entries(
        of mapping: [YAMLNode.Entry],
        path: String,
        key: (String) -> String
    ) throws(CLIError) -> [FileSource.Entry] {
        var entries: [FileSource.Entry] = []
        for entry in mapping {
            let origin = SettingOrigin.file(path: path, line: entry.line)
            switch (entry.key, entry.value.content) {
            case ("client-transport-security", .mapping(let section)):
                entries += try self.entries(of: section, path: path) { securityKey($0, "") }
            case ("peer-transport-security", .mapping(let section)):
                entries += try self.entries(of: section, path: path) { securityKey($0, "peer-") }
            case ("socket-options", .mapping(let section)):
                entries += try self.entries(of: section, path: path) { "socket-" + $0 }
            case ("discovery-config", .mapping):
                let value = SettingValue(text: "set", spelling: entry.key, origin: origin)
                entries.append(FileSource.Entry(key: entry.key, origin: origin, value: value))
            case ("client-transport-security", .null), ("peer-transport-security", .null):
                let setting: Setting = entry.key.hasPrefix("peer") ? .peerCertificate : .certificate
                let value = SettingValue(text: "", spelling: entry.key, origin: origin)
                entries.append(FileSource.Entry(key: setting.name, origin: origin, value: value))
            case ("socket-options", .null): continue
            default:
                let name = entry.key == "listeners" ? Setting.listener.name : key(entry.key)
                let texts = try texts(of: entry, name: name, at: origin)
                if texts.isEmpty { entries.append(FileSource.Entry(key: name, origin: origin)) }
                for text in texts {
                    var value = SettingValue(text: text, spelling: name, origin: origin)
                    value.yamlInteger = entry.value.integer
                    entries.append(FileSource.Entry(key: name, origin: origin, value: value))
                }
            }
        }
        return entries
    }

    private static func fix(near lines: ArraySlice<Substring>) -> String {
        if lines.contains(where: { $0.contains("\u{a0}") }) {
            return "replace the non-breaking space on this line or the one before"
        }
        if lines.last?.prefix(while: \.isWhitespace).contains("\t") == true {
            return "indent with spaces, not tabs"
        }
        return "write each setting as 'key: value', and quote values such as \"[::1]:2379\""
    }

    /// Maps a key in one of etcd's two TLS sections to its flag.
    private static func securityKey(_ key: String, _ prefix: String) -> String {
        switch key {
        case "allowed-cn", "allowed-hostname": (prefix.isEmpty ? "client-" : prefix) + "cert-" + key
        case "skip-client-san-verification": "peer-" + key
        default: prefix + key
        }
    }

    /// Returns the values as flags would give them: one per list item, a mapping as `key=value,…`.
    private static func texts(
        of entry: YAMLNode.Entry,
        name: String,
        at origin: SettingOrigin
    ) throws(CLIError) -> [String] {
        if case .null = entry.value.content { return [] }
        var items = [entry.value]
        if case .sequence(let sequence) = entry.value.content { items = sequence }
        var texts: [String] = []
        for item in items {
            switch item.content {
            case .scalar(let text):
                texts.append(text.trimmed)
            case .mapping(let fields) where acceptsMapping(name):
                var pairs: [String] = []
                for field in fields {
                    guard case .scalar(let text) = field.value.content else {
                        throw notScalar(field.key, at: origin)
                    }
                    pairs.append("\(field.key)=\(text)")
                }
                texts.append(pairs.joined(separator: ","))
            case .null, .sequence, .mapping:
                throw notScalar(name, at: origin)
            }
        }
        return texts
    }

    /// An unknown key passes, so that it is reported as unknown.
    private static func acceptsMapping(_ name: String) -> Bool {
        SettingName(name) == nil
            || [Setting.listener, .cluster, EtcdSettings.initialCluster].contains {
                $0.name == name
            }
    }

    private static func notScalar(_ key: String, at origin: SettingOrigin) -> CLIError {
        CLIError(
            failure: "\(origin): '\(key)' needs a plain value",
            cause: "it is empty, or has keys or lists nested below it",
            fix: "check the indentation, and write '\(key): VALUE'"
        )
    }
}
