/// The rule for region names, which appear in comma-separated lists.
public enum RegionName {
    /// The rule in words, for error messages.
    public static let rule = "1 to 63 characters from a-z A-Z 0-9 . _ -"

    public static func isValid(_ name: some StringProtocol) -> Bool {
        name.utf8.count <= 63 && TopicName.isSound(String(name))
    }
}
