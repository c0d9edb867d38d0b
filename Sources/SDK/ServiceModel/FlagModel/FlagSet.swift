/// One version of a named flag set.
public struct FlagSet: Sendable {
    /// The version's number, author and time.
    public let version: FlagSetVersion

    /// The flags.
    public let definition: FlagDefinition

    package init(version: FlagSetVersion, definition: FlagDefinition) {
        self.version = version
        self.definition = definition
    }

    /// Reads the form in which a set is served: the version's fields, and `definition`.
    package init(json: FlagValue) throws(FlagFormatError) {
        version = try FlagSetVersion(json: json)
        definition = try FlagDefinition(document: json["definition"] ?? .null)
    }

    package var json: FlagValue {
        .object(version.fields.merging(["definition": definition.document]) { own, _ in own })
    }

    /// Returns why a name is not valid for a set, or nil.
    package static func problem(withName name: String) -> String? {
        func isAlphanumeric(_ character: Character) -> Bool {
            character.isASCII && (character.isLetter || character.isNumber)
        }
        let isValid =
            name.utf8.count <= 64 && name.first.map(isAlphanumeric) == true
            && name.allSatisfy { isAlphanumeric($0) || "._-".contains($0) }
        return isValid
            ? nil
            : "invalid flag set name \(name.quoted): expected up to 64 letters, digits, dots, "
                + "underscores and hyphens, starting with a letter or digit"
    }
}

/// An entry in the history of a flag set.
public struct FlagSetVersion: Sendable, Equatable {
    /// The set's name.
    public let name: String

    /// Starts at 1 and rises by 1 with each change, including a rollback.
    public let number: Int64

    /// When the change was made, in milliseconds since 1970.
    public let timeMilliseconds: Int64

    /// Who made the change, or nil for an anonymous caller.
    public let user: String?

    /// What changed, as in `added new-cart; disabled banner`.
    public let changes: String

    /// The author's reason for the change.
    public let comment: String?

    /// How many flags the version has.
    public let flagCount: Int

    package init(
        name: String,
        number: Int64,
        timeMilliseconds: Int64,
        user: String?,
        changes: String,
        comment: String?,
        flagCount: Int
    ) {
        self.name = name
        self.number = number
        self.timeMilliseconds = timeMilliseconds
        self.user = user
        self.changes = changes
        self.comment = comment
        self.flagCount = flagCount
    }

    /// Ignores unknown fields, which a later release may add.
    package init(json: FlagValue) throws(FlagFormatError) {
        guard let name = json["name"]?.string, let number = json["version"]?.integer,
            (1..<1 << 53).contains(number), let time = json["time"]?.integer
        else { throw Path.root.fault("expected the name, version and time of a flag set") }
        self.init(
            name: name,
            number: number,
            timeMilliseconds: time,
            user: json["user"]?.string,
            changes: json["changes"]?.string ?? "",
            comment: json["comment"]?.string,
            flagCount: Int(clamping: json["flags"]?.integer ?? 0)
        )
    }

    package var fields: [String: FlagValue] {
        var fields: [String: FlagValue] = [
            "name": .string(name), "version": .integer(number), "time": .integer(timeMilliseconds),
            "changes": .string(changes), "flags": .integer(Int64(flagCount)),
        ]
        fields["user"] = user.map(FlagValue.string)
        fields["comment"] = comment.map(FlagValue.string)
        return fields
    }
}
